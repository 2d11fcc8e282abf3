{{- if .Values.rbac.create }}
{{- $global := include "barbless.global" . }}
{{- range $role := list "view" "edit" "admin" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list $ (print $global ":" $role) "") }}
    {{- if $.Values.rbac.aggregateToDefaultRoles }}
    rbac.authorization.k8s.io/aggregate-to-{{ $role }}: "true"
    {{- end }}
rules:
  - {apiGroups: [deckhouse.io], resources: [applications], verbs: [get, list, watch]}
  {{- if ne $role "view" }}
  - {apiGroups: [deckhouse.io], resources: [applications], verbs: [create, update, patch, delete]}
  - {apiGroups: [deckhouse.io], resources: [applications/inspect], verbs: [get{{ if eq $role "admin" }}, reveal{{ end }}]}
  {{- end }}
---
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . (print $global ":inspect") "") }}
rules:
  - {apiGroups: [deckhouse.io], resources: [applications], verbs: [get, list, watch]}
  - {apiGroups: [deckhouse.io], resources: [applications/inspect], verbs: [get]}
---
# For `barbless plan --manifests` in CI. It cannot write, but reads the credentials in PackageRepositories.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . (print $global ":plan") "") }}
rules:
  - apiGroups: [deckhouse.io]
    resources: [applications, applicationapprovals, applicationpackages, applicationpackageversions, packagerepositories]
    verbs: [get, list]
  - {apiGroups: [deckhouse.io], resources: [applications/inspect], verbs: [get, plan]}
---
# For `barbless run`. No other role includes it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . (print $global ":actions") "") }}
rules:
  - {apiGroups: [deckhouse.io], resources: [applications], verbs: [get]}
  - {apiGroups: [deckhouse.io], resources: [applications/actions], verbs: [create]}
---
# For `barbless approve`. Whoever has it can give packages any permission that the operator has.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . (print $global ":approver") "") }}
rules:
  - {apiGroups: [deckhouse.io], resources: [applications], verbs: [get, list, watch]}
  - {apiGroups: [deckhouse.io], resources: [applications/inspect], verbs: [get]}
  - {apiGroups: [deckhouse.io], resources: [applicationapprovals], verbs: [get, list, watch, create, delete]}
---
# Without PackageRepositories, which hold credentials.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . (print $global ":catalogue") "") }}
rules:
  - {apiGroups: [deckhouse.io], resources: [applicationpackages, applicationpackageversions], verbs: [get, list, watch]}
---
# Finding a replica, verifying its certificate, and reaching it through the API server.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "barbless.metadata" (list . "barbless-connect" .Release.Namespace) }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [barbless-ca], verbs: [get]}
  - {apiGroups: [""], resources: [pods/proxy], verbs: [get]}
{{- with .Values.rbac.inspectSubjects }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "barbless.metadata" (list $ "barbless-connect" $.Release.Namespace) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: barbless-connect}
subjects: {{ toJson . }}
{{- end }}
{{- end }}
