{{- range .Values.internal.shares }}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: team, namespace: {{ .namespace }}}
spec:
  hard:
    pods: {{ min .pods $.Values.limits.pods | quote }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: team, namespace: {{ .namespace }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: platform-member}
subjects:
  - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: "team:{{ .team }}"}
{{- end }}
