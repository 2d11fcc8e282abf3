apiVersion: v1
kind: ConfigMap
metadata:
  name: d8a-{{ .Application.Instance.Name }}
data:
  text: {{ printf "Welcome to %s" .Platform.clusterName | quote }}
