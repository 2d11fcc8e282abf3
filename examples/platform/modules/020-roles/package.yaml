apiVersion: v1
type: Module
name: roles
version: 1.0.0
stage: Preview
descriptions:
  en: The roles that people get in their namespaces.
critical: true
weight: 20
permissions:
  - {apiGroups: [rbac.authorization.k8s.io], kinds: [ClusterRole], verbs: [apply], names: ["platform-*"], cluster: true}
