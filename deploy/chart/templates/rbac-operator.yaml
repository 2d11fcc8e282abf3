{{- if .Values.rbac.create }}
{{- $global := include "barbless.global" . }}
# In its own namespace: the Leases, the certificates, and the credentials of repositories.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "barbless.own" . }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, create, update]}
  # It owns the Lease barbless-scope, so that an uninstall removes that.
  - {apiGroups: [""], resources: [serviceaccounts], resourceNames: [barbless], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps, secrets], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [barbless-tls, barbless-record-key], verbs: [update]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [barbless-ca], verbs: [get, list, watch, update]}
  {{- if .Values.modules.enabled }}
  - {apiGroups: [""], resources: [secrets], resourceNames: [barbless-platform], verbs: [patch]}
  # The address of the leader.
  - {apiGroups: [""], resources: [pods], verbs: [get]}
  {{- end }}
---
{{ include "barbless.binding" (list . "barbless" .Release.Namespace "Role" "barbless") }}
---
# What has no namespace.
{{- $name := print $global ":operator" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . $name "") }}
rules:
  - {apiGroups: [deckhouse.io], resources: [applicationapprovals, packagerepositories], verbs: [get, list, watch]}
  {{- if .Values.watchNamespace }}
  - {apiGroups: [deckhouse.io], resources: [applicationpackages, applicationpackageversions], verbs: [get, list, watch]}
  {{- else }}
  - {apiGroups: [deckhouse.io], resources: [packagerepositories], verbs: [patch]}
  # To notice installed modules after a start without --modules.
  - {apiGroups: [deckhouse.io], resources: [modules], verbs: [list]}
  - apiGroups: [deckhouse.io]
    resources: [applicationpackages, applicationpackageversions]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [deckhouse.io]
    resources: [packagerepositories/status, applicationpackages/status, applicationpackageversions/status]
    verbs: [update]
  {{- end }}
  # To detect another operator for the same namespaces.
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [barbless, barbless-scope], verbs: [list]}
  # Whether an Application is deleted together with its namespace.
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
  # Whether it is deleted together with its CRD.
  - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], resourceNames: [applications.deckhouse.io], verbs: [get]}
  # Whether Flux still reconciles a release that is to be adopted.
  - {apiGroups: [helm.toolkit.fluxcd.io], resources: [helmreleases], verbs: [list]}
  # Whether a leftover binding would give its roles to a new ServiceAccount.
  - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterrolebindings, rolebindings], verbs: [list]}
  # Whether a pending PVC waits for its first consumer.
  - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get]}
  # Whether the volume of a kept PVC outlives it, so that its passwords have to.
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get]}
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
  - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
  # The CA of client certificates, for the inspect API. By name, so that the chart puts nothing into kube-system.
  - {apiGroups: [""], resources: [configmaps], resourceNames: [extension-apiserver-authentication], verbs: [get]}
  {{- if .Values.webhook.enabled }}
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [{{ $global }}]
    verbs: [get, list, watch, update]
  {{- end }}
  {{- if .Values.upgradeCRDs }}
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      - applications.deckhouse.io
      - applicationapprovals.deckhouse.io
      - applicationpackages.deckhouse.io
      - applicationpackageversions.deckhouse.io
      - moduleconfigs.deckhouse.io
      - modules.deckhouse.io
      - packagerepositories.deckhouse.io
    verbs: [get, list, watch, create, patch]
  {{- end }}
---
{{ include "barbless.binding" (list . $name "" "ClusterRole" $name) }}
---
# In the watched namespaces.
{{- $name = print $global ":applications" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . $name "") }}
rules:
  - {apiGroups: [deckhouse.io], resources: [applications], verbs: [get, list, watch, patch]}
  - {apiGroups: [deckhouse.io], resources: [applications/status], verbs: [patch]}
  # One empty dependent of each Application, which shows whether it was deleted with --cascade=orphan.
  - {apiGroups: [apps], resources: [controllerrevisions], verbs: [get, create, patch, delete]}
  - {apiGroups: [""], resources: [events], verbs: [get, list, create, patch]}
  {{- with include "barbless.impersonated" . | fromJsonArray }}
  - {apiGroups: [""], resources: [serviceaccounts], resourceNames: {{ toJson . }}, verbs: [impersonate]}
  {{- end }}
---
{{ include "barbless.binding" (list . $name .Values.watchNamespace "ClusterRole" $name) }}
---
# What packages install. It can be bound to impersonated ServiceAccounts, too.
{{- $name = print $global ":workloads" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . $name "") }}
rules:
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  # For the view `why` of the inspect API.
  - {apiGroups: [""], resources: [events], verbs: [list]}
  {{- if has "pods" (.Values.rbac.workloads.resources.core | default list) }}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
  {{- end }}
  {{- range $group, $resources := .Values.rbac.workloads.resources }}
  - apiGroups: [{{ eq $group "core" | ternary "" $group | quote }}]
    resources: {{ toJson $resources }}
    verbs: [get, list, watch, create, update, patch, delete]
  {{- end }}
  {{- range .Values.rbac.workloads.extraRules }}
  - {{ toJson . }}
  {{- end }}
{{- if .Values.rbac.workloads.enabled }}
{{- range .Values.rbac.workloads.namespaces | default (list .Values.watchNamespace) }}
---
{{ include "barbless.binding" (list $ $name . "ClusterRole" $name) }}
{{- end }}
{{- end }}
{{- if .Values.rbac.clusterAddons }}
---
# Add-ons bring custom resources of any group, and roles with permissions that the operator does not hold.
{{- $name = print $global ":cluster-addons" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "barbless.metadata" (list . $name "") }}
rules:
  - {apiGroups: ["*"], resources: ["*"], verbs: [get, list, watch, create, update, patch, delete]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles, roles], verbs: [bind, escalate]}
---
{{ include "barbless.binding" (list . $name "" "ClusterRole" $name) }}
{{- end }}
{{- end }}
