{{- $config := dict "apiVersion" "barbless.dev/v1alpha1" "kind" "OperatorConfiguration" }}
{{- if .Values.grantApproved }}
{{- $grant := dict "packages" (list "*") "asApproved" true "attachments" "Approved" }}
{{- $_ := set $config "grants" (append (.Values.config.grants | default list) $grant) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
{{ include "barbless.own" . }}
data:
  config.yaml: |
    {{- merge $config .Values.config | toYaml | nindent 4 }}
  {{- with .Values.healthChecks }}
  health.yaml: |
    {{- toYaml . | nindent 4 }}
  {{- end }}
