# Takes every branch of the chart that the defaults do not.
image: {repository: registry.example.com/barbless, digest: "sha256:0000000000000000000000000000000000000000000000000000000000000000"}
imagePullSecrets: [{name: pull}]
watchNamespace: default
config:
  platform: {version: 1.70.0, modules: {db: 1.0.0}}
  grants: [{packages: ["*"], asRequested: true, serviceAccount: installer}, {modules: ["*"], asRequested: true}]
modules: {enabled: true, volume: {emptyDir: {}}, bundle: Minimal, edition: ee}
serviceAccount: {annotations: {a: b}}
rbac:
  aggregateToDefaultRoles: true
  workloads:
    namespaces: [default]
    resources: {example.com: [widgets]}
    extraRules: [{apiGroups: [apps], resources: [deployments/scale], verbs: [patch]}]
  inspectSubjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: developers}]
protection: {enabled: true}
networkPolicy: {httpsFrom: [{ipBlock: {cidr: 192.0.2.0/24}}], egress: [{ports: [{port: 443, protocol: TCP}]}]}
serviceMonitor: {enabled: true, labels: {release: prometheus}}
prometheusRule: {enabled: true, labels: {release: prometheus}}
dashboard: {enabled: true}
podAnnotations: {a: b}
podLabels: {a: b}
tolerations: [{operator: Exists}]
extraArgs: [--packages=/packages]
extraEnv: [{name: OTEL_SERVICE_NAME, value: packages}]
extraVolumes: [{name: packages, emptyDir: {}}]
extraVolumeMounts: [{name: packages, mountPath: /packages}]
healthChecks:
  resource.customizations.health.example.com_Widget: return {status = "Healthy"}
