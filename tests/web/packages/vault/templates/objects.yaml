apiVersion: v1
kind: ConfigMap
metadata:
  name: d8a-{{ .Application.Instance.Name }}-config
{{- if .Values.persistent }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: d8a-{{ .Application.Instance.Name }}-data
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
{{- end }}
