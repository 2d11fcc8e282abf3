apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: platform-member
rules:
  - {apiGroups: [""], resources: [pods, pods/log, resourcequotas], verbs: [get, list, watch]}
  - {apiGroups: [deckhouse.io], resources: [applications], verbs: [get, list, watch, create, patch, delete]}
