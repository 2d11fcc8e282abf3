apiVersion: v1
kind: ConfigMap
metadata:
  name: @OBJECT@-greeting
data:
  greeting: {{ .Values.@KEY@internal.greeting | quote }}
