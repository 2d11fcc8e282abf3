# The controller adds an entry for each Site.
apiVersion: v1
kind: ConfigMap
metadata:
  name: d8a-{{ .Application.Instance.Name }}-directory
  labels: {example.com/directory: "true"}
