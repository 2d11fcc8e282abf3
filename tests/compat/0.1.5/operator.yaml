kind: OperatorConfiguration
platform:
  version: 1.76.0
  modules: {cert-manager: 1.15.0}
  values: {domain: example.com}
enforcement: enforce
unattendedDeletion: false
limits: {memory: 128Mi}
allowedPackages:
  - {namespaces: ["team-*"], packages: [compat, "depend*"], repositories: [local]}
grants:
  - packages: [compat]
    repositories: [local]
    namespaces: [default, "team-*"]
    asApproved: true
    podSecurity: restricted
    externalIPs: false
    limits: {cpuTime: 30s}
    extraInterfaces: [cluster, http]
    # The recording replaces this host with its own server. Later runs are denied that server.
    httpHosts: [server.example.com]
    httpNetworks: [127.0.0.1/32]
  - packages: [web]
    namespaces: [shop]
    asApproved: true
    attachments: Approved
    dependsOnNamespaces: [default]
  - modules: [global, "cni-*"]
    asRequested: true
