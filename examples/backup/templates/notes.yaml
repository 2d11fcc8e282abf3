apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Application.Instance.Name }}-notes
data:
  text: {{ .Values.text | quote }}
