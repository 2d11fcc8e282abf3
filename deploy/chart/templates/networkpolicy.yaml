{{- if .Values.networkPolicy.enabled }}
{{- /* A standby passes requests for the webhooks of modules on to the leader. */}}
{{- $replicas := list (dict "podSelector" (dict "matchLabels" (include "barbless.selector" . | fromYaml))) }}
{{- /* The name covers old Pods while an upgrade changes the number. Not every network plugin resolves names. */}}
{{- $https := printf "[{port: %s, protocol: TCP}, {port: https, protocol: TCP}]" (include "barbless.httpsPort" .) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "barbless.own" . }}
spec:
  podSelector:
    matchLabels:
      {{- include "barbless.selector" . | nindent 6 }}
  policyTypes: [Ingress{{ if .Values.networkPolicy.egress }}, Egress{{ end }}]
  ingress:
    - ports: {{ $https }}
      {{- with .Values.networkPolicy.httpsFrom }}
      from: {{ toJson . }}
      {{- end }}
    {{- if .Values.modules.enabled }}
    - {ports: {{ $https }}, from: {{ toJson $replicas }}}
    {{- end }}
    {{- with .Values.networkPolicy.metricsFrom }}
    - ports: [{port: {{ include "barbless.httpPort" $ }}, protocol: TCP}]
      from: {{ toJson . }}
    {{- end }}
  {{- with .Values.networkPolicy.egress }}
  egress:
    {{- toYaml . | nindent 4 }}
    {{- if $.Values.modules.enabled }}
    - {ports: {{ $https }}, to: {{ toJson $replicas }}}
    {{- end }}
  {{- end }}
{{- end }}
