name: cluster-info
description: Publishes what the global hooks have found.
critical: true
weight: 20
permissions:
  - {apiGroups: [""], kinds: [ConfigMap], verbs: [apply], names: [platform-info], namespaces: [kube-public]}
