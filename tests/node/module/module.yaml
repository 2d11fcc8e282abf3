name: teams
version: 0.1.0
description: The hooks, schemas and CRD of the module teams in examples/platform, with a template that stays in its namespace.
permissions:
  - {apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [apply], names: [teams.example.com], cluster: true}
  - {apiGroups: [example.com], kinds: [Team], verbs: [watch, validate], cluster: true}
  - {apiGroups: [""], kinds: [Namespace], verbs: [watch], cluster: true}
