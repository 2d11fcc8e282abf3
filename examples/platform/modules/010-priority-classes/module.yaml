name: priority-classes
description: The priorities that other modules give their Pods.
critical: true
weight: 10
permissions:
  - {apiGroups: [scheduling.k8s.io], kinds: [PriorityClass], verbs: [apply], names: ["platform-*"], cluster: true}
