{{- if .Values.modules.enabled }}
{{- $global := include "barbless.global" . }}
{{- $namespace := include "barbless.modulesNamespace" . }}
{{- if eq $namespace .Release.Namespace }}
{{- fail "modules.namespace must not be the operator's: a Pod of a module could run as the operator there" }}
{{- end }}
{{- if .Values.modules.createNamespace }}
apiVersion: v1
kind: Namespace
{{ include "barbless.metadata" (list . $namespace "") }}
  annotations: {helm.sh/resource-policy: keep}
{{- end }}
{{- if .Values.rbac.create }}
---
{{- $name := print $global ":modules" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . $name "") }}
rules:
  - {apiGroups: [deckhouse.io], resources: [modules], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [deckhouse.io], resources: [modules/status], verbs: [patch]}
  - {apiGroups: [deckhouse.io], resources: [moduleconfigs], verbs: [get, list, watch]}
  - {apiGroups: [deckhouse.io], resources: [moduleconfigs/status], verbs: [update]}
  - {apiGroups: [""], resources: [namespaces], verbs: [get, list, watch]}
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get, list, watch, create, update, patch]
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations, mutatingwebhookconfigurations]
    verbs: [get, list, watch, create, update, delete]
---
{{ include "barbless.binding" (list . $name "" "ClusterRole" $name) }}
---
# Events about cluster-scoped objects are in the namespace default.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "barbless.metadata" (list . $name "default") }}
rules:
  - {apiGroups: [""], resources: [events], verbs: [get, list, create, patch]}
---
{{ include "barbless.binding" (list . $name "default" "Role" $name) }}
{{- range list "applications" "workloads" }}
---
{{ include "barbless.binding" (list $ (print $name ":" .) $namespace "ClusterRole" (print $global ":" .)) }}
{{- end }}
{{- range $role := list "view" "admin" }}
---
# For users.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list $ (print $name "-" $role) "") }}
rules:
  - {apiGroups: [deckhouse.io], resources: [modules, moduleconfigs], verbs: [get, list, watch]}
  {{- if eq $role "admin" }}
  - {apiGroups: [deckhouse.io], resources: [moduleconfigs], verbs: [create, update, patch, delete]}
  - {apiGroups: [deckhouse.io], resources: [modules], verbs: [patch]}
  - {apiGroups: [deckhouse.io], resources: [modules/inspect], verbs: [get, reveal]}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
