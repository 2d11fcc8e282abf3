apiVersion: v1
kind: ConfigMap
metadata:
  name: d8a-{{ .Application.Instance.Name }}-config
data:
  version: "2.0.0"
