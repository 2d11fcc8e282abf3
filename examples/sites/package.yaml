apiVersion: v1
type: Application
name: sites
version: 0.1.0
stage: Experimental
descriptions:
  en: A controller that gives each Site a page, a Service and an entry in a directory.
permissions:
  - {apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], names: [sites.example.com], verbs: [apply], cluster: true}
  - {apiGroups: [example.com], kinds: [Site], verbs: [watch, apply, patch]}
  - {apiGroups: [""], kinds: [ConfigMap, Service], verbs: [watch, apply, patch]}
  - {apiGroups: [""], kinds: [Event], verbs: [create]}
