kind: OperatorConfiguration
platform:
  version: 1.76.0
  modules: {cert-manager: 1.15.0}
  values: {domain: example.com}
grants:
  - packages: [compat]
    repositories: [local]
    namespaces: [default, "team-*"]
    permissions:
      - {apiGroups: [""], kinds: [ConfigMap], verbs: [watch, apply]}
  - packages: ["*"]
    asRequested: true
    interfaces: [values, settings, log]
    serviceAccount: deployer
  - modules: [global, "cni-*"]
    asRequested: true
