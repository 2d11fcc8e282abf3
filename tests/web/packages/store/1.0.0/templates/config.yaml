apiVersion: v1
kind: ConfigMap
metadata:
  name: d8a-{{ .Application.Instance.Name }}-config
data:
  version: "1.0.0"
