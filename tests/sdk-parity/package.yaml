apiVersion: v1
type: Application
name: sdk-parity
version: 0.1.0
stage: Experimental
descriptions:
  en: One hook whose test cases run both in the host and natively.
permissions:
  - {apiGroups: [batch], kinds: [Job], verbs: [watch, create]}
  - {apiGroups: [""], kinds: [ConfigMap], verbs: [create]}
