{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "barbless.own" . }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "barbless.selector" . | nindent 6 }}
  endpoints:
    {{- range list "/metrics" "/metrics/hooks" }}
    - port: http
      path: {{ . }}
      interval: {{ $.Values.serviceMonitor.interval }}
      # Hooks choose their labels, and must not replace those of the target.
      honorLabels: {{ eq . "/metrics" }}
      relabelings: [{action: replace, sourceLabels: [__metrics_path__], targetLabel: metrics_path}]
      metricRelabelings: {{ toJson $.Values.serviceMonitor.metricRelabelings }}
    {{- end }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "barbless.own" . }}
    {{- with .Values.prometheusRule.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- .Files.Get "files/alerts.yaml" | trim | nindent 2 }}
{{- end }}
{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
{{ include "barbless.metadata" (list . "barbless-dashboard" .Release.Namespace) }}
    {{- with .Values.dashboard.labels }}{{ toYaml . | nindent 4 }}{{ end }}
data:
  barbless.json: |-
    {{- .Files.Get "files/dashboard.json" | trim | nindent 4 }}
{{- end }}
