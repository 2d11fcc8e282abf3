apiVersion: v1
kind: ServiceAccount
{{ include "barbless.own" . }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
