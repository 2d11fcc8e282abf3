kind: OperatorConfiguration
grants:
  # Lacks `create` on Secrets, so the hook `credentials` is denied.
  - packages: [miniflux]
    namespaces: ["denied-*"]
    permissions:
      - {apiGroups: [""], kinds: [ConfigMap, Secret, Service], verbs: [watch]}
      - {apiGroups: [""], kinds: [ConfigMap], verbs: [apply]}
  - {packages: [store], asApproved: true}
  - {packages: ["*"], asRequested: true}
