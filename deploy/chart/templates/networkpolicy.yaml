{{- if .Values.networkPolicy.enabled }}
{{- /* A standby passes requests for the webhooks of modules on to the leader. */}}
{{- $replicas := list (dict "podSelector" (dict "matchLabels" (include "barbless.selector" . | fromYaml))) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "barbless.own" . }}
spec:
  podSelector:
    matchLabels:
      {{- include "barbless.selector" . | nindent 6 }}
  policyTypes: [Ingress{{ if .Values.networkPolicy.egress }}, Egress{{ end }}]
  ingress:
    - ports: [{port: 9443, protocol: TCP}]
      {{- with .Values.networkPolicy.httpsFrom }}
      from: {{ toJson . }}
      {{- end }}
    {{- if .Values.modules.enabled }}
    - {ports: [{port: 9443, protocol: TCP}], from: {{ toJson $replicas }}}
    {{- end }}
    {{- with .Values.networkPolicy.metricsFrom }}
    - ports: [{port: 8080, protocol: TCP}]
      from: {{ toJson . }}
    {{- end }}
  {{- with .Values.networkPolicy.egress }}
  egress:
    {{- toYaml . | nindent 4 }}
    {{- if $.Values.modules.enabled }}
    - {ports: [{port: 9443, protocol: TCP}], to: {{ toJson $replicas }}}
    {{- end }}
  {{- end }}
{{- end }}
