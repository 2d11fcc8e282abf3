type: Module
name: webhooks
version: 0.1.0
permissions:
  - {apiGroups: [apps], kinds: [Deployment], verbs: [validate, mutate], namespaces: ["*"]}
  - {apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [apply], cluster: true}
