apiVersion: v1
kind: ConfigMap
{{ include "barbless.own" . }}
data:
  config.yaml: |
    {{- merge (dict "apiVersion" "barbless.dev/v1alpha1" "kind" "OperatorConfiguration") .Values.config | toYaml | nindent 4 }}
  {{- with .Values.healthChecks }}
  health.yaml: |
    {{- toYaml . | nindent 4 }}
  {{- end }}
