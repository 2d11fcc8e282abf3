apiVersion: v1
kind: ConfigMap
metadata:
  name: db
data:
  word: {{ .Values.word | quote }}
