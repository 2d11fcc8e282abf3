apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-config
data:
  word: {{ .Values.word | quote }}
  domain: {{ .Platform.domain | quote }}
