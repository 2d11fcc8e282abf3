name: global
permissions:
  - {apiGroups: [""], kinds: [Node], verbs: [watch], cluster: true}
