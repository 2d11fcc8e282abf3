image:
  # Required. No image is published: build the Dockerfile and push it to a registry of yours.
  repository: ""
  # The chart's appVersion if empty. A digest takes the place of the tag.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# One replica leads; all answer the webhook.
replicaCount: 2

# Look after the Applications of this namespace only; of all if empty.
watchNamespace: ""

# The OperatorConfiguration (docs/operating/operator.md). Changes need no restart. Without a grant no hook may touch the cluster.
config:
  platform: {}
  grants: []
  # Let suspensions, module removals and upgrades delete PVCs, Namespaces and CRDs without approval (docs/operating/deletion.md).
  unattendedDeletion: false

# The modules and global hooks of the platform (docs/operating/modules.md). They need grants with `modules` in `config.grants`.
modules:
  enabled: false
  # The folder with modules/ and global-hooks/, read at the start. Modules that it no longer has are removed.
  path: /modules
  # A volume source that is mounted there, such as {image: {reference: …}}; none if the operator's image has the folder.
  volume: {}
  bundle: Default
  edition: ""
  # For the releases of modules; <release namespace>-modules if empty. It stays when the chart is removed.
  namespace: ""
  createNamespace: true

# Custom health checks, as the data of argocd-cm (docs/operating/health.md). A change restarts the operator.
healthChecks: {}

log:
  level: warn,barbless=info
  format: json

# Helm never upgrades what is in crds/, so the operator applies its definitions when it starts.
upgradeCRDs: true

serviceAccount:
  annotations: {}

rbac:
  create: true
  # Add Applications to the built-in roles view, edit and admin. Whoever can create an Application has the operator
  # install any available package in that namespace.
  aggregateToDefaultRoles: false
  # Names of the ServiceAccounts that `config.grants[].serviceAccount` uses are allowed for impersonation automatically.
  # These are the rights with which all other applications are installed:
  workloads:
    enabled: true
    # Where; in all watched namespaces if empty. They must exist.
    namespaces: []
    # Resources that may be read and written, by API group. Release records are Secrets.
    resources:
      core: [configmaps, persistentvolumeclaims, pods, secrets, serviceaccounts, services]
      apps: [daemonsets, deployments, replicasets, statefulsets]
      autoscaling: [horizontalpodautoscalers]
      batch: [cronjobs, jobs]
      networking.k8s.io: [ingresses, networkpolicies]
      policy: [poddisruptionbudgets]
    extraRules: []
  # Subjects that may connect to the inspect API. What they see there depends on their roles in each namespace.
  inspectSubjects: []

webhook:
  enabled: true
  failurePolicy: Fail
  timeoutSeconds: 10

# Refuse changes to the rendered objects of applications that are not in maintenance mode.
protection:
  enabled: false
  validationActions: [Deny]
  # Beside the operator, the ServiceAccounts that it impersonates, and those named d8a-* in the object's namespace.
  exemptUsers: ["system:apiserver", "system:kube-controller-manager", "system:kube-scheduler"]
  exemptGroups: ["system:nodes", "system:serviceaccounts:kube-system"]

networkPolicy:
  enabled: true
  # Peers that may read metrics; nobody if empty.
  metricsFrom:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
  # Peers that may reach the HTTPS port; everybody if empty, since the API server's address differs between clusters.
  httpsFrom: []
  # Egress rules; unrestricted if empty. The operator needs DNS, the API server, registries and the OTLP collector.
  egress: []

podDisruptionBudget:
  enabled: true

serviceMonitor:
  enabled: false
  labels: {}
  interval: 30s
  metricRelabelings: []
prometheusRule:
  enabled: false
  labels: {}
dashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}

# The limit has room for the child process that compiles components.
resources:
  requests: {cpu: 100m, memory: 256Mi}
  limits: {memory: 3Gi}
# Bundles, compiled components and run records. The state of record is the cluster.
dataSizeLimit: 8Gi

# "0.0.0.0" on nodes whose kernel has no IPv6.
bindAddress: "[::]"
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {kubernetes.io/os: linux}
tolerations: []
affinity: {}

extraArgs: []
# For example OTEL_EXPORTER_OTLP_ENDPOINT.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
