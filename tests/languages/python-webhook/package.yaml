type: Module
name: conformance
version: 0.1.0
permissions:
  - {apiGroups: [apps], kinds: [Deployment], verbs: [validate, mutate], namespaces: ["*"]}
  - {apiGroups: [""], kinds: [ConfigMap], verbs: [watch], namespaces: ["*"]}
