type: Application
name: store
version: 2.0.0
permissions:
  - {apiGroups: [""], kinds: [Secret], verbs: [watch]}
