image:
  # Required. No image is published: build the Dockerfile and push it to your registry.
  repository: ""
  # Default: the chart's appVersion. A digest overrides the tag.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# One replica is the leader. All replicas serve the admission webhook.
replicaCount: 2
# Spread the Applications over the replicas in this many shards, by namespace (docs/operating/sharding.md).
# With 1, the leader reconciles all of them.
shards: 1

# Manage only the Applications in this namespace. Default: all namespaces.
watchNamespace: ""

# Give packages and attachments that no rule of `config.grants` selects what an administrator approves for them. Confirming
# `barbless install` is such an approval (docs/guides/run-the-operator.md).
grantApproved: false

# The OperatorConfiguration (docs/operating/operator.md). Changes need no restart.
config:
  platform: {}
  # What packages may do (docs/operating/grants.md). Without a grant, hooks have no access to the cluster.
  grants: []
  # enforce or audit (docs/operating/policy.md).
  # enforcement: enforce
  # Limits the packages that namespaces may install, such as [{namespaces: [team-*], packages: [miniflux]}].
  # allowedPackages: []
  # Extensions that all matching applications get (docs/reference/attachments.md).
  # extensions: []
  # Modules from PackageRepositories, such as [{name: dns, repository: main, version: 1.2.0}]. Needs `modules.enabled`.
  # modules: []
  # Limits of hooks and their compiler, such as {memory: 128Mi, cpuTime: 30s} (docs/reference/limits.md).
  limits: {}
  # Let suspensions, module removals and upgrades delete PVCs, Namespaces and CRDs without a request
  # (docs/operating/deletion.md).
  unattendedDeletion: false

# The platform's modules and global hooks (docs/operating/modules.md). Grant their permissions with `modules` rules in
# `config.grants`.
modules:
  enabled: false
  # The directory with modules/ and global-hooks/, read at startup. Modules that are missing from it are uninstalled.
  # Empty if all modules come from `config.modules`.
  path: /modules
  # A volume source to mount at `path`, such as {image: {reference: …}}. Leave empty if the operator's image contains
  # the directory.
  volume: {}
  bundle: Default
  edition: ""
  # The namespace for module releases. Default: <release namespace>-modules. It is kept when the chart is uninstalled.
  namespace: ""
  createNamespace: true

# Custom health checks, in the format of argocd-cm's data (docs/operating/health.md). A change restarts the operator.
healthChecks: {}

log:
  level: warn,barbless=info
  format: json

# Let the operator apply its CRDs at startup. Helm does not upgrade the CRDs in crds/.
upgradeCRDs: true

serviceAccount:
  annotations: {}

rbac:
  create: true
  # Add Applications to the built-in roles view, edit and admin. Anyone who can create an Application can install any
  # available package in that namespace.
  aggregateToDefaultRoles: false
  # Let the operator install cluster add-ons such as cert-manager and Kyverno: it may write every kind in every namespace, and
  # has `bind` and `escalate`. THIS IS CLUSTER-ADMIN IN EFFECT, whatever `watchNamespace` and `workloads` say. Only grants,
  # approvals and the policy then limit a package (docs/operating/installation.md).
  clusterAddons: false
  # RBAC permissions for installing applications whose grant names no ServiceAccount. The operator is automatically
  # allowed to impersonate those named in `config.grants[].serviceAccount`.
  workloads:
    enabled: true
    # The namespaces in which the permissions are bound. They must exist. Default: all watched namespaces.
    namespaces: []
    # Resources that may be read and written, by API group. Secrets are required for release records.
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
  # The Pods' HTTPS port, which also serves the inspect API. The firewall of a private GKE cluster allows 10250.
  port: 10250

# Run in the node's network, for an API server that cannot reach Pod IPs. Set `webhook.port` and `metricsPort` to ports that
# are free on the nodes; the kubelet has 10250.
hostNetwork: false
# The Pods' HTTP port, for probes and metrics.
metricsPort: 8080

# Reject manual changes to the rendered objects of applications that are not in maintenance mode.
protection:
  enabled: false
  validationActions: [Deny]
  # Always exempt: the operator, the ServiceAccounts it impersonates, and those named d8a-* in the object's namespace.
  exemptUsers: ["system:apiserver", "system:kube-controller-manager", "system:kube-scheduler"]
  exemptGroups: ["system:nodes", "system:serviceaccounts:kube-system"]

networkPolicy:
  enabled: true
  # Peers that may read metrics. An empty list allows none.
  metricsFrom:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
  # Peers that may reach the HTTPS port. An empty list allows all, because the API server's address varies by cluster.
  httpsFrom: []
  # Egress rules. An empty list allows all. The operator needs DNS, the API server, registries and the OTLP collector.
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

# The operator sizes its memory pools from the limit (docs/operating/sharing.md).
resources:
  requests: {cpu: 100m, memory: 256Mi}
  limits: {memory: 6Gi}
# Size limit of the emptyDir for cached bundles, compiled components and run records. All other state is in the cluster.
dataSizeLimit: 8Gi
# Keep that data on a PVC of size `dataSizeLimit` for each replica. The operator then runs as a StatefulSet.
persistence:
  enabled: false
  # Default: the cluster's default StorageClass.
  storageClassName: ""

# Use "0.0.0.0" on nodes without IPv6 support in the kernel.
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
