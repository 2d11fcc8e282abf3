name: teams
version: 1.1.0
description: Gives each Team a quota and a role in its namespaces.
requirements:
  kubernetes: ">= 1.28"
  modules:
    roles: ">= 1.0"
accessibility:
  editions:
    _default: {available: true, enabledInBundles: [Default]}
permissions:
  - {apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [apply], names: [teams.example.com], cluster: true}
  - {apiGroups: [example.com], kinds: [Team], verbs: [watch, validate], cluster: true}
  - {apiGroups: [""], kinds: [Namespace], verbs: [watch], cluster: true}
  - {apiGroups: [""], kinds: [ResourceQuota], verbs: [apply], names: [team], namespaces: ["team-*"]}
  - {apiGroups: [rbac.authorization.k8s.io], kinds: [RoleBinding], verbs: [apply], names: [team], namespaces: ["team-*"]}
