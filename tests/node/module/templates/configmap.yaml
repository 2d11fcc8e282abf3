apiVersion: v1
kind: ConfigMap
metadata:
  name: teams
data:
  limit: {{ .Values.limits.pods | quote }}
  version: 0.1.0
