{{- /* A new installation enforces. One whose configuration has no `enforcement` stays without it. */}}
{{- $config := dict "apiVersion" "barbless.dev/v1alpha1" "kind" "OperatorConfiguration" }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace "barbless" | default dict | dig "data" "config.yaml" "" | fromYaml }}
{{- if and (not .Values.config.enforcement) (or (not $installed) $installed.enforcement) }}
{{- $_ := set $config "enforcement" "enforce" }}
{{- end }}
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
