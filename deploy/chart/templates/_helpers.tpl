{{/*
A namespace has one operator, because its Lease and its certificates have fixed names. So objects in the namespace are called
barbless, and those outside of it are named after the namespace.
*/}}
{{- define "barbless.global" -}}
{{ if hasPrefix "barbless" .Release.Namespace }}{{ .Release.Namespace }}{{ else }}barbless.{{ .Release.Namespace }}{{ end }}
{{- end }}

{{- define "barbless.kind" -}}
{{ if dig "enabled" false (.Values.persistence | default dict) }}StatefulSet{{ else }}Deployment{{ end }}
{{- end }}

{{/* The defaults are for `helm upgrade --reuse-values` from a version without these values. */}}
{{- define "barbless.httpsPort" -}}
{{ .Values.webhook.port | default 10250 | int }}
{{- end }}

{{- define "barbless.httpPort" -}}
{{ .Values.metricsPort | default 8080 | int }}
{{- end }}

{{- define "barbless.modulesNamespace" -}}
{{ .Values.modules.namespace | default (print .Release.Namespace "-modules") }}
{{- end }}

{{- define "barbless.user" -}}
system:serviceaccount:{{ .Release.Namespace }}:barbless
{{- end }}

{{- define "barbless.selector" -}}
app.kubernetes.io/name: barbless
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "barbless.labels" -}}
{{ include "barbless.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* Metadata, ending with the labels. Takes the root, a name, and a namespace or "". */}}
{{- define "barbless.metadata" -}}
metadata:
  name: {{ index . 1 | quote }}
  {{- with index . 2 }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "barbless.labels" (first .) | nindent 4 }}
{{- end }}

{{- define "barbless.own" -}}
{{ include "barbless.metadata" (list . "barbless" .Release.Namespace) }}
{{- end }}

{{/* Binds a role to the operator. Takes the root, the binding's name, its namespace or "", and the role's kind and name. */}}
{{- define "barbless.binding" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if index . 2 }}RoleBinding{{ else }}ClusterRoleBinding{{ end }}
{{ include "barbless.metadata" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ index . 3 }}, name: {{ index . 4 | quote }}}
subjects:
  - {kind: ServiceAccount, name: barbless, namespace: {{ (first .).Release.Namespace | quote }}}
{{- end }}

{{/* The ServiceAccounts that grants name, as a JSON list. */}}
{{- define "barbless.impersonated" -}}
{{- $names := list }}
{{- range .Values.config.grants }}{{ with .serviceAccount }}{{ $names = append $names . }}{{ end }}{{ end }}
{{- $names | uniq | toJson }}
{{- end }}
