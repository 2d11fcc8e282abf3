type: Application
name: conformance
version: 0.1.0
httpHosts: [api.example.com]
permissions:
  - {apiGroups: [""], kinds: [Pod], verbs: [delete], names: [web-0]}
  - {apiGroups: [""], kinds: [ConfigMap, Secret], verbs: [watch, create, patch, delete]}
