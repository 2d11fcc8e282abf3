---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: barbless
    heritage: deckhouse
  name: applications.deckhouse.io
spec:
  group: deckhouse.io
  names:
    kind: Application
    plural: applications
    shortNames:
    - bapp
    singular: application
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.packageName
      name: Package
      type: string
    - jsonPath: .status.currentVersion.version
      name: Version
      type: string
    - jsonPath: .status.summary.state
      name: State
      type: string
    - jsonPath: .status.summary.message
      name: Message
      type: string
    - jsonPath: .spec.packageRepositoryName
      name: Repository
      priority: 1
      type: string
    - jsonPath: .status.currentVersion.version
      name: Current
      priority: 1
      type: string
    - jsonPath: .spec.packageVersion
      name: Requested
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=='Installed')].status
      name: Installed
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=='Ready')].status
      name: Ready
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ApplicationSpec via `CustomResource`
        properties:
          spec:
            description: "The desired state of an application: an installed instance of a package."
            properties:
              autoRollback:
                description: Rollback of failed upgrades.
                nullable: true
                properties:
                  enabled:
                    description: Return to the last healthy version if an upgrade fails or turns Degraded.
                    type: boolean
                  includeSettings:
                    description: >-
                      Also roll back changes of settings and attachments, and restore both together
                      with the version.
                    nullable: true
                    type: boolean
                  observationPeriod:
                    description: How long after an upgrade a Degraded object causes a rollback. Defaults to `5m`.
                    maxLength: 16
                    minLength: 2
                    nullable: true
                    pattern: ^(\d{1,4}h)?(\d{1,4}m)?(\d{1,4}s)?$
                    type: string
                required:
                - enabled
                type: object
              deletionPolicy:
                description: What deleting an Application does to its release.
                enum:
                - Delete
                - Orphan
                nullable: true
                type: string
              dependsOn:
                description: Applications that must be ready before this one is installed or upgraded.
                items:
                  description: An Application that another one waits for.
                  properties:
                    name:
                      description: Name of the Application.
                      maxLength: 24
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    namespace:
                      description: >-
                        Its namespace. Defaults to that of this Application; another one needs
                        `dependsOnNamespaces` in the grant.
                      maxLength: 63
                      minLength: 1
                      nullable: true
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 32
                type: array
              driftDetection:
                description: Detection of edited and deleted objects.
                nullable: true
                properties:
                  ignore:
                    description: Objects and fields that others may edit.
                    items:
                      description: Edits that are not drift.
                      properties:
                        field:
                          description: >-
                            A path such as `.spec.replicas`, with everything below it. Defaults to the
                            whole object.
                          maxLength: 512
                          nullable: true
                          pattern: ^\..+$
                          type: string
                        object:
                          description: "`Kind/name` or `Kind.group/name`; `*` is a wildcard."
                          maxLength: 512
                          pattern: ^[A-Z*][^/]*/.+$
                          type: string
                      required:
                      - object
                      type: object
                    maxItems: 200
                    type: array
                  mode:
                    description: "`Report` sets the condition `Drifted`, and `Correct` undoes the edits. Both restore deleted objects at once."
                    enum:
                    - Disabled
                    - Report
                    - Correct
                    type: string
                required:
                - mode
                type: object
              extensions:
                description: Packages with only hooks that run beside the package's own.
                items:
                  properties:
                    digest:
                      description: >-
                        The digest of its manifest in the repository. It may be that of a component in
                        the Wasm OCI layout.
                      pattern: ^sha256:[a-f0-9]{64}$
                      type: string
                    name:
                      description: Unique among the hooks and extensions. Defaults to the name of the package.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    packageName:
                      description: A package with only hooks.
                      type: string
                    packageRepositoryName:
                      description: >-
                        Its PackageRepository, or `local`. Absent for an extension that ships with
                        Barbless.
                      type: string
                    packageVersion:
                      description: Its version.
                      type: string
                    permissions:
                      description: What it may do in the cluster. Defaults to what its manifest requests.
                      items:
                        properties:
                          apiGroups:
                            description: API groups; the core group is the empty string.
                            items:
                              type: string
                            type: array
                          cluster:
                            description: Whether cluster-scoped kinds are included.
                            type: boolean
                          kinds:
                            description: Kinds of objects.
                            items:
                              type: string
                            type: array
                          names:
                            description: Object names. Defaults to all.
                            items:
                              type: string
                            type: array
                          namespaces:
                            description: Namespaces. Defaults to that of the application.
                            items:
                              type: string
                            type: array
                          verbs:
                            description: What may be done.
                            items:
                              enum:
                              - watch
                              - create
                              - apply
                              - patch
                              - delete
                              - validate
                              - mutate
                              - use
                              type: string
                            type: array
                        required:
                        - apiGroups
                        - kinds
                        - verbs
                        type: object
                      type: array
                    settings:
                      description: Its settings.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                  - packageName
                  - packageVersion
                  type: object
                maxItems: 16
                type: array
              hooks:
                description: Scripts that run in the sandbox beside the package's own hooks.
                items:
                  properties:
                    component:
                      description: >-
                        A WebAssembly component in place of `script`, compressed with gzip and in
                        base64.
                      type: string
                    fileName:
                      description: >-
                        The name of the script in stack traces. Its extension selects the language.
                        Defaults to NAME.ts.
                      type: string
                    imports:
                      additionalProperties:
                        type: string
                      description: >-
                        The scripts and JSON files that the script imports, by their path relative to
                        it.
                      type: object
                    name:
                      description: Unique among the hooks and extensions.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    permissions:
                      description: What the script may do in the cluster, besides what it requests itself.
                      items:
                        properties:
                          apiGroups:
                            description: API groups; the core group is the empty string.
                            items:
                              type: string
                            type: array
                          cluster:
                            description: Whether cluster-scoped kinds are included.
                            type: boolean
                          kinds:
                            description: Kinds of objects.
                            items:
                              type: string
                            type: array
                          names:
                            description: Object names. Defaults to all.
                            items:
                              type: string
                            type: array
                          namespaces:
                            description: Namespaces. Defaults to that of the application.
                            items:
                              type: string
                            type: array
                          verbs:
                            description: What may be done.
                            items:
                              enum:
                              - watch
                              - create
                              - apply
                              - patch
                              - delete
                              - validate
                              - mutate
                              - use
                              type: string
                            type: array
                        required:
                        - apiGroups
                        - kinds
                        - verbs
                        type: object
                      type: array
                    script:
                      description: JavaScript or TypeScript that registers hooks with the SDK.
                      type: string
                    scriptFrom:
                      description: A ConfigMap in the same namespace that holds the script, in place of `script`.
                      properties:
                        key:
                          description: Key in its data.
                          type: string
                        name:
                          description: Name of the ConfigMap.
                          type: string
                      required:
                      - key
                      - name
                      type: object
                  required:
                  - name
                  type: object
                maxItems: 16
                type: array
              integerSettings:
                description: |-
                  JSON pointers of the settings that templates see as integers, as after Helm's `--set`. Every other number is a float,
                  as in a values file.
                items:
                  pattern: ^/
                  type: string
                type: array
              maintenance:
                description: A maintenance mode.
                enum:
                - NoResourceReconciliation
                nullable: true
                type: string
              packageName:
                description: Name of the package.
                maxLength: 253
                minLength: 1
                type: string
              packageRepositoryName:
                description: >-
                  PackageRepository that provides the package. Defaults to `local`, the
                  operator's package folders.
                maxLength: 253
                minLength: 1
                nullable: true
                type: string
              packageVersion:
                description: Version of the package, with or without a leading `v`.
                maxLength: 128
                minLength: 1
                type: string
              patches:
                description: >-
                  Patches of the rendered objects, as in Kustomize. They need `attachments` in
                  the grant, as do `hooks` and `extensions`.
                items:
                  properties:
                    optional:
                      description: Whether the patch may match no object.
                      type: boolean
                    patch:
                      description: A strategic merge patch or a JSON patch, as YAML or JSON.
                      type: string
                    target:
                      description: The objects to patch. Without it, the patch names its object.
                      properties:
                        annotationSelector:
                          description: Selector for the annotations, in the same syntax.
                          type: string
                        group:
                          description: Regular expression for the API group.
                          type: string
                        kind:
                          description: Regular expression for the kind.
                          type: string
                        labelSelector:
                          description: Selector for the labels, as in kubectl.
                          type: string
                        name:
                          description: Regular expression for the name.
                          type: string
                        namespace:
                          description: Regular expression for the namespace.
                          type: string
                        version:
                          description: Regular expression for the API version.
                          type: string
                      type: object
                  required:
                  - patch
                  type: object
                maxItems: 100
                type: array
              paused:
                description: >-
                  Stops all hook runs and writes, also a deletion, until it is unset. A running
                  Job finishes.
                type: boolean
              release:
                description: How the Helm release is named and applied.
                nullable: true
                properties:
                  crds:
                    description: What happens to the objects in `crds/`.
                    enum:
                    - Skip
                    - Create
                    - Replace
                    nullable: true
                    type: string
                  helmHookRetries:
                    description: |-
                      How often a failed Helm hook is retried without a request. Defaults to what the package says. Otherwise, an upgrade
                      or a rollback does not repeat a hook whose container has run, and there is no other limit.
                    format: int32
                    minimum: 0.0
                    nullable: true
                    type: integer
                  helmHooks:
                    description: Which revisions run Helm hooks.
                    enum:
                    - Automatic
                    - OnRequest
                    nullable: true
                    type: string
                  historyLimit:
                    description: >-
                      How many revisions are kept. The deployed one is never deleted, and 0 keeps
                      all. Defaults to 10.
                    format: int32
                    minimum: 0.0
                    nullable: true
                    type: integer
                  name:
                    description: >-
                      Name of the Helm release, and `.Release.Name`. Immutable. Defaults to the name
                      of the Application.
                    maxLength: 53
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                  skipSchemaValidation:
                    description: Whether to skip the check of the values against `values.schema.json`.
                    nullable: true
                    type: boolean
                  timeout:
                    description: Time limit of an apply or an uninstall, up to `24h`. Defaults to `30m` and `5m`.
                    maxLength: 32
                    nullable: true
                    pattern: ^([0-9]*\.?[0-9]+(ns|us|µs|ms|s|m|h))+$
                    type: string
                  wait:
                    description: >-
                      Whether objects must be ready before later objects and Helm hooks are applied.
                      Defaults to `true`.
                    nullable: true
                    type: boolean
                type: object
              releaseChannel:
                description: Has no effect. Use `update.channel` to follow a channel.
                nullable: true
                type: string
              resourceRequests:
                description: Overrides for the replicas and container resources of the package's workloads.
                items:
                  description: Replicas and resources of one workload.
                  properties:
                    containers:
                      description: Resource overrides by container.
                      items:
                        description: Resources of one container.
                        properties:
                          name:
                            description: Name of the container.
                            type: string
                          resources:
                            description: Requests and limits, as in a Pod.
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                        required:
                        - name
                        type: object
                      type: array
                    kind:
                      description: Kind of the workload.
                      enum:
                      - Deployment
                      - StatefulSet
                      - DaemonSet
                      - ReplicaSet
                      - Pod
                      - Job
                      - CronJob
                      type: string
                    name:
                      description: Name of the workload.
                      type: string
                    replicas:
                      description: Number of replicas.
                      format: int32
                      minimum: 0.0
                      nullable: true
                      type: integer
                  required:
                  - kind
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: replicas can only be set for Deployment, StatefulSet and ReplicaSet
                    rule: "!has(self.replicas) || self.kind in ['Deployment', 'StatefulSet', 'ReplicaSet']"
                type: array
                x-kubernetes-list-map-keys:
                - kind
                - name
                x-kubernetes-list-type: map
              settings:
                description: Settings of the package.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              settingsFrom:
                description: |-
                  Secrets and ConfigMaps in the same namespace that hold settings. They are merged in order; `settings` takes
                  precedence.
                items:
                  description: >-
                    A key of a Secret or ConfigMap, or an output of an Application, that holds
                    settings.
                  properties:
                    kind:
                      description: Kind of the object.
                      enum:
                      - Secret
                      - ConfigMap
                      - Application
                      type: string
                    name:
                      description: Name of the object.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                    optional:
                      description: Skip the entry if the object does not exist.
                      nullable: true
                      type: boolean
                    targetPath:
                      description: >-
                        The setting, such as `auth.password`, that gets the value as a string. It
                        overrides `settings`.
                      maxLength: 250
                      minLength: 1
                      nullable: true
                      type: string
                    valuesKey:
                      description: Key in its data, or in its `status.outputs`. Defaults to `values.yaml`.
                      maxLength: 253
                      minLength: 1
                      nullable: true
                      type: string
                  required:
                  - kind
                  - name
                  type: object
                maxItems: 16
                type: array
              settingsVersion:
                description: Accepted for compatibility with Deckhouse. Has no effect.
                type: number
              update:
                description: >-
                  Automatic updates. They need `channel` or `versions`, and never change
                  `packageVersion`.
                nullable: true
                properties:
                  blockOnAlerts:
                    description: "Not supported: while it is enabled, nothing is updated."
                    nullable: true
                    properties:
                      enabled:
                        default: false
                        description: Whether alerts block updates.
                        type: boolean
                      severity:
                        default: 4
                        description: Alerts up to this severity level block updates; 0 is the most severe.
                        format: int32
                        maximum: 9.0
                        minimum: 0.0
                        type: integer
                    type: object
                  channel:
                    description: Follow this release channel of the repository.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                  mode:
                    default: AutoPatch
                    description: Which new versions are installed automatically.
                    enum:
                    - AutoPatch
                    - Auto
                    - Manual
                    type: string
                  versions:
                    description: >-
                      Follow the newest version in this semver range, such as `>=1.2 <2`. With
                      `channel`, both must allow a version.
                    maxLength: 256
                    minLength: 1
                    nullable: true
                    type: string
                  windows:
                    description: Update windows. Empty means any time.
                    items:
                      description: A time window for updates.
                      properties:
                        days:
                          description: Days of the week; all if empty.
                          items:
                            description: A day of the week.
                            enum:
                            - Mon
                            - Tue
                            - Wed
                            - Thu
                            - Fri
                            - Sat
                            - Sun
                            type: string
                          type: array
                        from:
                          description: Start, `HH:MM` in UTC.
                          pattern: ^(?:\d|[01]\d|2[0-3]):[0-5]\d$
                          type: string
                        to:
                          description: End, `HH:MM` in UTC.
                          pattern: ^(?:\d|[01]\d|2[0-3]):[0-5]\d$
                          type: string
                      required:
                      - from
                      - to
                      type: object
                    type: array
                type: object
            required:
            - packageName
            - packageVersion
            type: object
            x-kubernetes-validations:
            - fieldPath: .packageName
              message: "the field is immutable: create another Application"
              rule: self.packageName == oldSelf.packageName
            - fieldPath: .packageRepositoryName
              message: "the field is immutable: change the PackageRepository, or create another Application"
              rule: "(has(self.packageRepositoryName) ? self.packageRepositoryName : 'local') == (has(oldSelf.packageRepositoryName) ? oldSelf.packageRepositoryName : 'local')"
          status:
            default:
              observedGeneration: 0
            description: The observed state of an application.
            nullable: true
            properties:
              actions:
                description: The requests for actions that are under way, and the last five that have ended.
                items:
                  description: A request for an action.
                  properties:
                    id:
                      description: Identifies the request.
                      type: string
                    message:
                      description: What it waits for, or why it has failed.
                      type: string
                    name:
                      description: The action.
                      type: string
                    phase:
                      description: How far it is.
                      enum:
                      - Running
                      - Succeeded
                      - Failed
                      type: string
                    reason:
                      description: The reason code of its failure.
                      type: string
                    startTime:
                      description: When it started, RFC 3339.
                      type: string
                    user:
                      description: Who has requested it.
                      type: string
                  required:
                  - id
                  - name
                  - phase
                  - startTime
                  - user
                  type: object
                type: array
              approvalRevokedTime:
                description: >-
                  When the ApplicationApproval from Git that covered the installed revision was
                  deleted, RFC 3339.
                nullable: true
                type: string
              blockedBy:
                description: What keeps the application from making progress.
                nullable: true
                properties:
                  binding:
                    description: The binding of that hook that is not synchronised.
                    nullable: true
                    type: string
                  dependency:
                    description: >-
                      The first Application of `spec.dependsOn` that an installation or upgrade waits
                      for, as `NAMESPACE/NAME`.
                    nullable: true
                    type: string
                  hook:
                    description: >-
                      The hook whose binding is not synchronised, or else the queued hook that has
                      failed most often.
                    nullable: true
                    type: string
                  module:
                    description: The module that fails or awaits approval before this one.
                    nullable: true
                    type: string
                  rollback:
                    description: The reason code with which the requested rollback is refused.
                    nullable: true
                    type: string
                  rollbackRevision:
                    description: The revision of that rollback.
                    format: uint32
                    minimum: 0.0
                    nullable: true
                    type: integer
                type: object
              change:
                description: The newest change.
                nullable: true
                properties:
                  command:
                    description: The ID of the command that requested it.
                    nullable: true
                    type: string
                  deadline:
                    description: When the running attempt times out, RFC 3339.
                    nullable: true
                    type: string
                  expiredRequests:
                    description: The one-off requests in the annotations that belong to an earlier change.
                    items:
                      type: string
                    type: array
                  failures:
                    default: 0
                    description: >-
                      The number of failed attempts, without those for which the API server was
                      unavailable.
                    format: int32
                    type: integer
                  generation:
                    description: The last generation that it applies to.
                    format: int64
                    type: integer
                  id:
                    description: Identifies the change. It is never reused.
                    type: string
                  kind:
                    description: What the change does.
                    enum:
                    - Install
                    - Upgrade
                    - Rollback
                    - Uninstall
                    type: string
                  origin:
                    description: What started it.
                    enum:
                    - Spec
                    - Request
                    - Source
                    - UpdatePolicy
                    - AutoRollback
                    type: string
                  phase:
                    description: "`Progressing`, `Waiting` or `Retrying` until it has a result, and then that result."
                    enum:
                    - Progressing
                    - Waiting
                    - Retrying
                    - Succeeded
                    - Refused
                    - Withdrawn
                    - Superseded
                    type: string
                  reason:
                    description: The reason code of its last failure, or of what it waits for.
                    nullable: true
                    type: string
                  requests:
                    description: The one-off requests in the annotations that belong to it.
                    items:
                      type: string
                    type: array
                  revision:
                    description: The revision of its last attempt. Absent if it has made none.
                    format: int64
                    nullable: true
                    type: integer
                  sourcesDigest:
                    description: A keyed digest that also covers the contents of `settingsFrom` and `scriptFrom`.
                    nullable: true
                    type: string
                  specDigest:
                    description: The digest of the version, settings and attachments in the spec.
                    type: string
                  startTime:
                    description: When it started, RFC 3339.
                    type: string
                required:
                - generation
                - id
                - kind
                - origin
                - phase
                - specDigest
                - startTime
                type: object
              conditions:
                description: Conditions of the application.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status last changed, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: Human-readable details.
                      type: string
                    observedGeneration:
                      description: The generation that this condition describes.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason code in CamelCase.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              controllerFinalizers:
                description: >-
                  The finalizers that controllers have put on objects. One that no hook declares
                  any more is removed from them.
                items:
                  description: A finalizer that a controller may have put on objects.
                  properties:
                    apiVersion:
                      description: The API version that the controller has watched.
                      type: string
                    kind:
                      description: The kind of the objects.
                      type: string
                    name:
                      description: The name of the finalizer.
                      type: string
                    namespace:
                      description: >-
                        The namespace of the objects, if the controller of a module has watched only
                        one.
                      nullable: true
                      type: string
                  required:
                  - apiVersion
                  - kind
                  - name
                  type: object
                type: array
              currentVersion:
                description: The applied package version.
                nullable: true
                properties:
                  channel:
                    description: Release channel.
                    type: string
                  version:
                    default: ""
                    description: Package version.
                    type: string
                type: object
              deletionStep:
                description: >-
                  The current step of a deletion, from which a restarted operator or a new leader
                  resumes.
                nullable: true
                type: string
              followUp:
                description: The newest revision, if the operator has started it without a request.
                nullable: true
                properties:
                  cause:
                    description: Why it is made.
                    enum:
                    - Request
                    - Resumption
                    - Rotation
                    - HookValues
                    - Repair
                    - Maintenance
                    - Refresh
                    type: string
                  phase:
                    description: "`Progressing`, `Retrying` or `Succeeded`."
                    enum:
                    - Progressing
                    - Waiting
                    - Retrying
                    - Succeeded
                    - Refused
                    - Withdrawn
                    - Superseded
                    type: string
                  reason:
                    description: The reason code of its failure.
                    nullable: true
                    type: string
                  revision:
                    description: Its number.
                    format: int64
                    type: integer
                required:
                - cause
                - phase
                - revision
                type: object
              health:
                description: "Health of the application's objects, worst first: Healthy, Suspended, Progressing, Missing, Degraded or Unknown."
                properties:
                  counts:
                    additionalProperties:
                      minimum: 0.0
                      type: integer
                    type: object
                  message:
                    type: string
                  resources:
                    items:
                      properties:
                        check:
                          type: string
                        message:
                          type: string
                        resource:
                          type: string
                        status:
                          type: string
                      type: object
                    type: array
                  status:
                    type: string
                type: object
              inheritedValues:
                description: >-
                  JSON pointers of the values in force that only the adopted Helm release
                  supplies. The annotation `reset-values` drops them.
                items:
                  type: string
                type: array
              lastAppliedConfiguration:
                description: The effective settings that were last applied.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              lastAppliedConfigurationOmitted:
                description: >-
                  Whether `lastAppliedConfiguration` is left out, because the object would be too
                  large with it.
                type: boolean
              observedGeneration:
                description: The generation that this status describes.
                format: int64
                nullable: true
                type: integer
              outputs:
                additionalProperties:
                  type: string
                description: >-
                  What hooks have published for the applied release. Other Applications can use
                  it in `settingsFrom`.
                type: object
              pendingApproval:
                description: The request that waits for an ApplicationApproval.
                nullable: true
                properties:
                  attachments:
                    description: If set, the request is for these attachments instead.
                    items:
                      type: string
                    type: array
                  id:
                    description: Identifies the request, for `barbless approve --id`.
                    type: string
                  permissions:
                    description: The permissions that it requests.
                    items:
                      properties:
                        apiGroups:
                          description: API groups; the core group is the empty string.
                          items:
                            type: string
                          type: array
                        cluster:
                          description: Whether cluster-scoped kinds are included.
                          type: boolean
                        kinds:
                          description: Kinds of objects.
                          items:
                            type: string
                          type: array
                        names:
                          description: Object names. Defaults to all.
                          items:
                            type: string
                          type: array
                        namespaces:
                          description: Namespaces. Defaults to that of the application.
                          items:
                            type: string
                          type: array
                        verbs:
                          description: What may be done.
                          items:
                            enum:
                            - watch
                            - create
                            - apply
                            - patch
                            - delete
                            - validate
                            - mutate
                            - use
                            type: string
                          type: array
                      required:
                      - apiGroups
                      - kinds
                      - verbs
                      type: object
                    type: array
                  version:
                    description: Package version.
                    type: string
                required:
                - id
                - version
                type: object
              pendingDeletion:
                description: The loss of data that waits for `barbless approve`.
                nullable: true
                properties:
                  id:
                    description: Identifies the request, for `barbless approve --id`.
                    type: string
                  objects:
                    description: The objects that would be deleted or lose fields, up to 100.
                    items:
                      type: string
                    type: array
                required:
                - id
                - objects
                type: object
              previousChange:
                description: The change before it, with its result.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              recentRuns:
                description: The most recent hook runs as of the last status change, oldest first.
                items:
                  description: One run of a hook.
                  properties:
                    binding:
                      description: The binding that triggered the run.
                      type: string
                    hook:
                      description: Name of the hook.
                      type: string
                    id:
                      description: Run ID, for `barbless runs` and `barbless logs`.
                      format: int64
                      type: integer
                    result:
                      description: "`Succeeded`, or the reason of its failure."
                      type: string
                    startTime:
                      description: When the run started, RFC 3339.
                      type: string
                  required:
                  - binding
                  - hook
                  - id
                  - result
                  - startTime
                  type: object
                type: array
              runningHelmHooks:
                description: >-
                  The Jobs and Pods of Helm hooks that still run after the attempt that started
                  them has ended.
                items:
                  type: string
                type: array
              schedules:
                description: The schedules of hooks. A time that no operator has handled leads to one run.
                items:
                  description: How far a schedule has been followed.
                  properties:
                    digest:
                      description: Identifies the crontab.
                      type: string
                    handledUntil:
                      description: >-
                        No run is owed for a time up to this one, RFC 3339. It lags behind for a
                        frequent schedule.
                      type: string
                    hook:
                      description: The hook.
                      type: string
                    name:
                      description: Its schedule.
                      type: string
                    unfinishedTime:
                      description: The time of an unfinished run of an earlier crontab, RFC 3339.
                      nullable: true
                      type: string
                  required:
                  - digest
                  - handledUntil
                  - hook
                  - name
                  type: object
                type: array
              summary:
                description: A human-readable summary of the state.
                nullable: true
                properties:
                  message:
                    default: ""
                    description: The reason for the state.
                    type: string
                  state:
                    default: ""
                    description: >-
                      One of Pending, AwaitingApproval, Failed, Updating, Ready, Degraded, Frozen,
                      Paused, Suspended, Deleting.
                    type: string
                  tip:
                    default: ""
                    description: Suggested next step.
                    type: string
                type: object
              suspensionStep:
                description: >-
                  The current step of an unfinished suspension, from which a restarted operator
                  or a new leader resumes.
                nullable: true
                type: string
              tracking:
                description: Progress or result of the last apply, rollback or removal.
                properties:
                  completed:
                    minimum: 0.0
                    type: integer
                  remaining:
                    minimum: 0.0
                    type: integer
                  report:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              update:
                description: |-
                  Automatic updates and rollbacks: `reason`, `message`, the `selected` version, the `upgrade` under observation,
                  the last `healthy` revision, and the `failed` versions.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              urls:
                description: URLs of the application.
                items:
                  description: A URL of an application.
                  properties:
                    description:
                      default: ""
                      description: What the URL serves.
                      type: string
                    url:
                      description: The URL.
                      type: string
                  required:
                  - url
                  type: object
                type: array
            type: object
        required:
        - spec
        title: Application
        type: object
        x-kubernetes-validations:
        - message: the name of an Application must be at most 24 characters
          rule: self.metadata.name.size() <= 24
        - message: the name of an Application must not contain dots
          rule: "!self.metadata.name.contains('.')"
        - message: "spec.release.name is immutable: create another Application"
          rule: "(has(self.spec.release) && has(self.spec.release.name) ? self.spec.release.name : self.metadata.name) == (has(oldSelf.spec.release) && has(oldSelf.spec.release.name) ? oldSelf.spec.release.name : oldSelf.metadata.name)"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: barbless
    heritage: deckhouse
  name: applicationapprovals.deckhouse.io
spec:
  group: deckhouse.io
  names:
    kind: ApplicationApproval
    plural: applicationapprovals
    singular: applicationapproval
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.packageName
      name: Package
      type: string
    - jsonPath: .spec.packageRepositoryName
      name: Repository
      type: string
    - jsonPath: .spec.namespaces
      name: Namespaces
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ApplicationApprovalSpec via `CustomResource`
        properties:
          spec:
            description: >-
              Approves a package and its permissions for applications whose grant has
              `asApproved`.
            properties:
              attachments:
                description: |-
                  Patches, hooks and extensions of an Application, each as `NAME@DIGEST`, in order. An approval that has any approves
                  only them.
                items:
                  type: string
                type: array
              namespaces:
                description: Namespaces in which the package may be installed; `*` is a wildcard.
                items:
                  type: string
                minItems: 1
                type: array
              packageName:
                description: Name of the package.
                maxLength: 253
                minLength: 1
                type: string
              packageRepositoryName:
                description: Name of the PackageRepository, or `local`.
                maxLength: 253
                minLength: 1
                type: string
              permissions:
                description: The most that a version may request, in the format of `package.yaml`.
                items:
                  properties:
                    apiGroups:
                      description: API groups; the core group is the empty string.
                      items:
                        type: string
                      type: array
                    cluster:
                      description: Whether cluster-scoped kinds are included.
                      type: boolean
                    kinds:
                      description: Kinds of objects.
                      items:
                        type: string
                      type: array
                    names:
                      description: Object names. Defaults to all.
                      items:
                        type: string
                      type: array
                    namespaces:
                      description: Namespaces. Defaults to that of the application.
                      items:
                        type: string
                      type: array
                    verbs:
                      description: What may be done.
                      items:
                        enum:
                        - watch
                        - create
                        - apply
                        - patch
                        - delete
                        - validate
                        - mutate
                        - use
                        type: string
                      type: array
                  required:
                  - apiGroups
                  - kinds
                  - verbs
                  type: object
                type: array
            required:
            - namespaces
            - packageName
            - packageRepositoryName
            type: object
            x-kubernetes-validations:
            - message: approve permissions and attachments in separate objects
              rule: "!has(self.attachments) || !has(self.permissions) || size(self.attachments) == 0 || size(self.permissions) == 0"
        required:
        - spec
        title: ApplicationApproval
        type: object
    served: true
    storage: true
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: barbless
    heritage: deckhouse
  name: applicationpackages.deckhouse.io
spec:
  group: deckhouse.io
  names:
    kind: ApplicationPackage
    plural: applicationpackages
    shortNames:
    - ap
    singular: applicationpackage
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.instancesOverall
      name: Instances
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ApplicationPackageSpec via `CustomResource`
        properties:
          status:
            description: The repositories that provide a package and the Applications that use it.
            nullable: true
            properties:
              availableRepositories:
                description: Repositories that provide the package.
                items:
                  type: string
                type: array
              instances:
                description: Applications by namespace.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              instancesOverall:
                description: Number of Applications that use the package.
                format: int64
                nullable: true
                type: integer
              releaseChannels:
                additionalProperties:
                  additionalProperties:
                    type: string
                  type: object
                description: Versions by repository and release channel.
                type: object
            type: object
        title: ApplicationPackage
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: barbless
    heritage: deckhouse
  name: applicationpackageversions.deckhouse.io
spec:
  group: deckhouse.io
  names:
    kind: ApplicationPackageVersion
    plural: applicationpackageversions
    shortNames:
    - apv
    singular: applicationpackageversion
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.packageName
      name: Package
      type: string
    - jsonPath: .spec.packageRepositoryName
      name: Repository
      type: string
    - jsonPath: .status.conditions[?(@.type=='MetadataLoaded')].status
      name: MetadataLoaded
      type: string
    - jsonPath: .status.usedByCount
      name: UsedBy
      type: integer
    - jsonPath: .status.conditions[?(@.type=='Verified')].status
      name: Verified
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=='MetadataLoaded')].lastTransitionTime
      name: TransitionTime
      priority: 1
      type: date
    - jsonPath: .status.conditions[?(@.type=='MetadataLoaded')].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          Auto-generated derived type for ApplicationPackageVersionSpec via
          `CustomResource`
        properties:
          spec:
            description: Identifies one version of a package in a repository.
            properties:
              packageName:
                description: Name of the package.
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: the field is immutable
                  rule: self == oldSelf
              packageRepositoryName:
                description: Name of the repository.
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: the field is immutable
                  rule: self == oldSelf
              packageVersion:
                description: Version of the package.
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: the field is immutable
                  rule: self == oldSelf
            required:
            - packageName
            - packageRepositoryName
            - packageVersion
            type: object
          status:
            description: The observed state of a package version.
            nullable: true
            properties:
              bundle:
                description: The bundle that the metadata was read from.
                nullable: true
                properties:
                  digest:
                    description: >-
                      Digest of its manifest in the registry. This is what is installed, even if the
                      tag moves.
                    nullable: true
                    type: string
                  repository:
                    description: Address of its registry, or `local`.
                    type: string
                required:
                - repository
                type: object
              conditions:
                description: Conditions of the package version.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status last changed, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: Human-readable details.
                      type: string
                    observedGeneration:
                      description: The generation that this condition describes.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason code in CamelCase.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                description: The generation that this status describes.
                format: int64
                nullable: true
                type: integer
              packageMetadata:
                description: Descriptions, requirements, licensing, changelog.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              packageSchemas:
                description: Schemas of settings and values.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              usedBy:
                description: Applications that use this version.
                items:
                  description: An application.
                  properties:
                    name:
                      description: Name of the Application.
                      type: string
                    namespace:
                      description: Namespace of the Application.
                      type: string
                  required:
                  - name
                  - namespace
                  type: object
                type: array
              usedByCount:
                description: Number of Applications that use this version.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: ApplicationPackageVersion
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: barbless
    heritage: deckhouse
  name: packagerepositories.deckhouse.io
spec:
  group: deckhouse.io
  names:
    kind: PackageRepository
    plural: packagerepositories
    singular: packagerepository
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.syncTime
      name: Sync
      type: date
    - jsonPath: .status.conditions[?(@.type=='LastOperationScanFinished')].message
      name: MSG
      type: string
    - jsonPath: .status.packagesCount
      name: Packages
      priority: 1
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for PackageRepositorySpec via `CustomResource`
        properties:
          spec:
            description: An OCI registry that provides packages.
            properties:
              charts:
                description: >-
                  The Helm charts to offer. Required for a chart repository. If set for a
                  registry, it is not scanned for packages.
                items:
                  description: A Helm chart in a registry or a chart repository.
                  properties:
                    name:
                      description: Name of the chart.
                      pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                      type: string
                    versions:
                      description: >-
                        Semver range of the versions to offer. A scan downloads each of them once.
                        Defaults to all but pre-releases.
                      maxLength: 256
                      minLength: 1
                      nullable: true
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              registry:
                description: The registry.
                properties:
                  ca:
                    description: CA certificate of the registry, in PEM.
                    nullable: true
                    type: string
                  dockerCfg:
                    description: Credentials as a base64-encoded Docker configuration.
                    nullable: true
                    type: string
                  login:
                    description: Username for the registry.
                    nullable: true
                    type: string
                  password:
                    description: Password for the registry.
                    nullable: true
                    type: string
                  repo:
                    description: "`[oci://]HOST[:PORT]/PATH` of a registry, or the HTTP or HTTPS URL of a chart repository with an `index.yaml`."
                    type: string
                  scheme:
                    description: A URL scheme.
                    enum:
                    - HTTP
                    - HTTPS
                    - http
                    - https
                    nullable: true
                    type: string
                  secretRef:
                    description: |-
                      A Secret in the operator's namespace with `.dockerconfigjson`, or `username` and `password`. It overrides the other
                      credentials.
                    nullable: true
                    properties:
                      name:
                        description: Name of the Secret.
                        pattern: ^[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?$
                        type: string
                    required:
                    - name
                    type: object
                  shareCredentialsWith:
                    description: >-
                      Namespaces in which templates get the credentials, for image pull secrets; `*`
                      is a wildcard.
                    items:
                      type: string
                    type: array
                required:
                - repo
                type: object
              scanInterval:
                default: 6h
                description: How often the registry is scanned.
                pattern: ^(\d+h)?(\d+m)?(\d+s)?$
                type: string
              verify:
                description: >-
                  Requires a cosign signature for every bundle. A chart repository has none, so
                  nothing is installed from it.
                nullable: true
                properties:
                  keyless:
                    description: Accepts Sigstore bundles with a certificate.
                    nullable: true
                    properties:
                      identities:
                        description: Identities that may sign.
                        items:
                          description: An OIDC identity.
                          properties:
                            issuer:
                              description: URL of the OIDC issuer.
                              minLength: 1
                              type: string
                            subject:
                              description: Email address or URI in the certificate; `*` is a wildcard.
                              minLength: 1
                              type: string
                          required:
                          - issuer
                          - subject
                          type: object
                        minItems: 1
                        type: array
                      trustedRoot:
                        description: The content of Sigstore's `trusted_root.json`.
                        type: string
                    required:
                    - identities
                    - trustedRoot
                    type: object
                  publicKeys:
                    description: Public keys, in PEM.
                    items:
                      type: string
                    maxItems: 32
                    type: array
                type: object
            required:
            - registry
            type: object
          status:
            description: The result of the last scan of a repository.
            nullable: true
            properties:
              conditions:
                description: Conditions of the repository.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status last changed, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: Human-readable details.
                      type: string
                    observedGeneration:
                      description: The generation that this condition describes.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason code in CamelCase.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              message:
                description: Human-readable details.
                type: string
              observedGeneration:
                description: The generation that was last scanned.
                format: int64
                nullable: true
                type: integer
              packages:
                description: Packages in the repository.
                items:
                  description: A package of a repository.
                  properties:
                    name:
                      description: Name of the package.
                      type: string
                    releaseChannels:
                      additionalProperties:
                        type: string
                      description: Versions by release channel.
                      type: object
                    type:
                      default: ""
                      description: Type of the package.
                      type: string
                  required:
                  - name
                  type: object
                type: array
              packagesCount:
                description: Number of packages.
                format: int64
                nullable: true
                type: integer
              phase:
                description: "`Active`, `Error` if the registry could not be listed, or `Terminating` while Applications keep it from being deleted."
                type: string
              syncTime:
                description: Time of the last scan, RFC 3339.
                type: string
            type: object
        required:
        - spec
        title: PackageRepository
        type: object
        x-kubernetes-validations:
        - message: the name 'local' is reserved for the operator's folders
          rule: self.metadata.name != 'local'
        - message: "the name is a label value: at most 63 characters"
          rule: self.metadata.name.size() <= 63
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: barbless
    heritage: deckhouse
  name: modules.deckhouse.io
spec:
  group: deckhouse.io
  names:
    kind: Module
    plural: modules
    singular: module
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.weight
      name: Weight
      type: integer
    - jsonPath: .spec.critical
      name: Critical
      type: boolean
    - jsonPath: .spec.version
      name: Version
      type: string
    - jsonPath: .status.summary.state
      name: State
      type: string
    - jsonPath: .status.summary.message
      name: Message
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ModuleSpec via `CustomResource`
        properties:
          spec:
            description: >-
              A module known to the operator. The operator writes this; users write a
              ModuleConfig.
            properties:
              critical:
                description: Whether the module is critical. Critical modules run before all others.
                type: boolean
              digest:
                description: The digest of its image in that repository.
                nullable: true
                type: string
              namespace:
                description: The namespace of its release.
                type: string
              repository:
                description: The PackageRepository that it comes from. Absent for a module of the directory.
                nullable: true
                type: string
              version:
                description: Version of its package.
                type: string
              weight:
                description: Critical modules of lower weight run first.
                format: int64
                type: integer
            required:
            - critical
            - namespace
            - version
            - weight
            type: object
          status:
            description: The observed state of an application.
            nullable: true
            properties:
              actions:
                description: The requests for actions that are under way, and the last five that have ended.
                items:
                  description: A request for an action.
                  properties:
                    id:
                      description: Identifies the request.
                      type: string
                    message:
                      description: What it waits for, or why it has failed.
                      type: string
                    name:
                      description: The action.
                      type: string
                    phase:
                      description: How far it is.
                      enum:
                      - Running
                      - Succeeded
                      - Failed
                      type: string
                    reason:
                      description: The reason code of its failure.
                      type: string
                    startTime:
                      description: When it started, RFC 3339.
                      type: string
                    user:
                      description: Who has requested it.
                      type: string
                  required:
                  - id
                  - name
                  - phase
                  - startTime
                  - user
                  type: object
                type: array
              approvalRevokedTime:
                description: >-
                  When the ApplicationApproval from Git that covered the installed revision was
                  deleted, RFC 3339.
                nullable: true
                type: string
              blockedBy:
                description: What keeps the application from making progress.
                nullable: true
                properties:
                  binding:
                    description: The binding of that hook that is not synchronised.
                    nullable: true
                    type: string
                  dependency:
                    description: >-
                      The first Application of `spec.dependsOn` that an installation or upgrade waits
                      for, as `NAMESPACE/NAME`.
                    nullable: true
                    type: string
                  hook:
                    description: >-
                      The hook whose binding is not synchronised, or else the queued hook that has
                      failed most often.
                    nullable: true
                    type: string
                  module:
                    description: The module that fails or awaits approval before this one.
                    nullable: true
                    type: string
                  rollback:
                    description: The reason code with which the requested rollback is refused.
                    nullable: true
                    type: string
                  rollbackRevision:
                    description: The revision of that rollback.
                    format: uint32
                    minimum: 0.0
                    nullable: true
                    type: integer
                type: object
              change:
                description: The newest change.
                nullable: true
                properties:
                  command:
                    description: The ID of the command that requested it.
                    nullable: true
                    type: string
                  deadline:
                    description: When the running attempt times out, RFC 3339.
                    nullable: true
                    type: string
                  expiredRequests:
                    description: The one-off requests in the annotations that belong to an earlier change.
                    items:
                      type: string
                    type: array
                  failures:
                    default: 0
                    description: >-
                      The number of failed attempts, without those for which the API server was
                      unavailable.
                    format: int32
                    type: integer
                  generation:
                    description: The last generation that it applies to.
                    format: int64
                    type: integer
                  id:
                    description: Identifies the change. It is never reused.
                    type: string
                  kind:
                    description: What the change does.
                    enum:
                    - Install
                    - Upgrade
                    - Rollback
                    - Uninstall
                    type: string
                  origin:
                    description: What started it.
                    enum:
                    - Spec
                    - Request
                    - Source
                    - UpdatePolicy
                    - AutoRollback
                    type: string
                  phase:
                    description: "`Progressing`, `Waiting` or `Retrying` until it has a result, and then that result."
                    enum:
                    - Progressing
                    - Waiting
                    - Retrying
                    - Succeeded
                    - Refused
                    - Withdrawn
                    - Superseded
                    type: string
                  reason:
                    description: The reason code of its last failure, or of what it waits for.
                    nullable: true
                    type: string
                  requests:
                    description: The one-off requests in the annotations that belong to it.
                    items:
                      type: string
                    type: array
                  revision:
                    description: The revision of its last attempt. Absent if it has made none.
                    format: int64
                    nullable: true
                    type: integer
                  sourcesDigest:
                    description: A keyed digest that also covers the contents of `settingsFrom` and `scriptFrom`.
                    nullable: true
                    type: string
                  specDigest:
                    description: The digest of the version, settings and attachments in the spec.
                    type: string
                  startTime:
                    description: When it started, RFC 3339.
                    type: string
                required:
                - generation
                - id
                - kind
                - origin
                - phase
                - specDigest
                - startTime
                type: object
              conditions:
                description: Conditions of the application.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status last changed, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: Human-readable details.
                      type: string
                    observedGeneration:
                      description: The generation that this condition describes.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason code in CamelCase.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              controllerFinalizers:
                description: >-
                  The finalizers that controllers have put on objects. One that no hook declares
                  any more is removed from them.
                items:
                  description: A finalizer that a controller may have put on objects.
                  properties:
                    apiVersion:
                      description: The API version that the controller has watched.
                      type: string
                    kind:
                      description: The kind of the objects.
                      type: string
                    name:
                      description: The name of the finalizer.
                      type: string
                    namespace:
                      description: >-
                        The namespace of the objects, if the controller of a module has watched only
                        one.
                      nullable: true
                      type: string
                  required:
                  - apiVersion
                  - kind
                  - name
                  type: object
                type: array
              currentVersion:
                description: The applied package version.
                nullable: true
                properties:
                  channel:
                    description: Release channel.
                    type: string
                  version:
                    default: ""
                    description: Package version.
                    type: string
                type: object
              deletionStep:
                description: >-
                  The current step of a deletion, from which a restarted operator or a new leader
                  resumes.
                nullable: true
                type: string
              followUp:
                description: The newest revision, if the operator has started it without a request.
                nullable: true
                properties:
                  cause:
                    description: Why it is made.
                    enum:
                    - Request
                    - Resumption
                    - Rotation
                    - HookValues
                    - Repair
                    - Maintenance
                    - Refresh
                    type: string
                  phase:
                    description: "`Progressing`, `Retrying` or `Succeeded`."
                    enum:
                    - Progressing
                    - Waiting
                    - Retrying
                    - Succeeded
                    - Refused
                    - Withdrawn
                    - Superseded
                    type: string
                  reason:
                    description: The reason code of its failure.
                    nullable: true
                    type: string
                  revision:
                    description: Its number.
                    format: int64
                    type: integer
                required:
                - cause
                - phase
                - revision
                type: object
              health:
                description: "Health of the application's objects, worst first: Healthy, Suspended, Progressing, Missing, Degraded or Unknown."
                properties:
                  counts:
                    additionalProperties:
                      minimum: 0.0
                      type: integer
                    type: object
                  message:
                    type: string
                  resources:
                    items:
                      properties:
                        check:
                          type: string
                        message:
                          type: string
                        resource:
                          type: string
                        status:
                          type: string
                      type: object
                    type: array
                  status:
                    type: string
                type: object
              inheritedValues:
                description: >-
                  JSON pointers of the values in force that only the adopted Helm release
                  supplies. The annotation `reset-values` drops them.
                items:
                  type: string
                type: array
              lastAppliedConfiguration:
                description: The effective settings that were last applied.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              lastAppliedConfigurationOmitted:
                description: >-
                  Whether `lastAppliedConfiguration` is left out, because the object would be too
                  large with it.
                type: boolean
              observedGeneration:
                description: The generation that this status describes.
                format: int64
                nullable: true
                type: integer
              outputs:
                additionalProperties:
                  type: string
                description: >-
                  What hooks have published for the applied release. Other Applications can use
                  it in `settingsFrom`.
                type: object
              pendingApproval:
                description: The request that waits for an ApplicationApproval.
                nullable: true
                properties:
                  attachments:
                    description: If set, the request is for these attachments instead.
                    items:
                      type: string
                    type: array
                  id:
                    description: Identifies the request, for `barbless approve --id`.
                    type: string
                  permissions:
                    description: The permissions that it requests.
                    items:
                      properties:
                        apiGroups:
                          description: API groups; the core group is the empty string.
                          items:
                            type: string
                          type: array
                        cluster:
                          description: Whether cluster-scoped kinds are included.
                          type: boolean
                        kinds:
                          description: Kinds of objects.
                          items:
                            type: string
                          type: array
                        names:
                          description: Object names. Defaults to all.
                          items:
                            type: string
                          type: array
                        namespaces:
                          description: Namespaces. Defaults to that of the application.
                          items:
                            type: string
                          type: array
                        verbs:
                          description: What may be done.
                          items:
                            enum:
                            - watch
                            - create
                            - apply
                            - patch
                            - delete
                            - validate
                            - mutate
                            - use
                            type: string
                          type: array
                      required:
                      - apiGroups
                      - kinds
                      - verbs
                      type: object
                    type: array
                  version:
                    description: Package version.
                    type: string
                required:
                - id
                - version
                type: object
              pendingDeletion:
                description: The loss of data that waits for `barbless approve`.
                nullable: true
                properties:
                  id:
                    description: Identifies the request, for `barbless approve --id`.
                    type: string
                  objects:
                    description: The objects that would be deleted or lose fields, up to 100.
                    items:
                      type: string
                    type: array
                required:
                - id
                - objects
                type: object
              previousChange:
                description: The change before it, with its result.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              recentRuns:
                description: The most recent hook runs as of the last status change, oldest first.
                items:
                  description: One run of a hook.
                  properties:
                    binding:
                      description: The binding that triggered the run.
                      type: string
                    hook:
                      description: Name of the hook.
                      type: string
                    id:
                      description: Run ID, for `barbless runs` and `barbless logs`.
                      format: int64
                      type: integer
                    result:
                      description: "`Succeeded`, or the reason of its failure."
                      type: string
                    startTime:
                      description: When the run started, RFC 3339.
                      type: string
                  required:
                  - binding
                  - hook
                  - id
                  - result
                  - startTime
                  type: object
                type: array
              runningHelmHooks:
                description: >-
                  The Jobs and Pods of Helm hooks that still run after the attempt that started
                  them has ended.
                items:
                  type: string
                type: array
              schedules:
                description: The schedules of hooks. A time that no operator has handled leads to one run.
                items:
                  description: How far a schedule has been followed.
                  properties:
                    digest:
                      description: Identifies the crontab.
                      type: string
                    handledUntil:
                      description: >-
                        No run is owed for a time up to this one, RFC 3339. It lags behind for a
                        frequent schedule.
                      type: string
                    hook:
                      description: The hook.
                      type: string
                    name:
                      description: Its schedule.
                      type: string
                    unfinishedTime:
                      description: The time of an unfinished run of an earlier crontab, RFC 3339.
                      nullable: true
                      type: string
                  required:
                  - digest
                  - handledUntil
                  - hook
                  - name
                  type: object
                type: array
              summary:
                description: A human-readable summary of the state.
                nullable: true
                properties:
                  message:
                    default: ""
                    description: The reason for the state.
                    type: string
                  state:
                    default: ""
                    description: >-
                      One of Pending, AwaitingApproval, Failed, Updating, Ready, Degraded, Frozen,
                      Paused, Suspended, Deleting.
                    type: string
                  tip:
                    default: ""
                    description: Suggested next step.
                    type: string
                type: object
              suspensionStep:
                description: >-
                  The current step of an unfinished suspension, from which a restarted operator
                  or a new leader resumes.
                nullable: true
                type: string
              tracking:
                description: Progress or result of the last apply, rollback or removal.
                properties:
                  completed:
                    minimum: 0.0
                    type: integer
                  remaining:
                    minimum: 0.0
                    type: integer
                  report:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              update:
                description: |-
                  Automatic updates and rollbacks: `reason`, `message`, the `selected` version, the `upgrade` under observation,
                  the last `healthy` revision, and the `failed` versions.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              urls:
                description: URLs of the application.
                items:
                  description: A URL of an application.
                  properties:
                    description:
                      default: ""
                      description: What the URL serves.
                      type: string
                    url:
                      description: The URL.
                      type: string
                  required:
                  - url
                  type: object
                type: array
            type: object
        required:
        - spec
        title: Module
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: barbless
    heritage: deckhouse
  name: moduleconfigs.deckhouse.io
spec:
  group: deckhouse.io
  names:
    kind: ModuleConfig
    plural: moduleconfigs
    shortNames:
    - mc
    singular: moduleconfig
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.enabled
      name: Enabled
      type: boolean
    - jsonPath: .status.version
      name: Version
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.message
      name: Message
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ModuleConfigSpec via `CustomResource`
        properties:
          spec:
            description: >-
              The desired state of the module of the same name, or of the global values if
              the name is `global`.
            properties:
              enabled:
                description: >-
                  Whether the module is enabled. If unset, the platform's bundle and values
                  decide.
                nullable: true
                type: boolean
              maintenance:
                description: A maintenance mode.
                enum:
                - NoResourceReconciliation
                nullable: true
                type: string
              settings:
                description: Settings of the module.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              source:
                description: Accepted for compatibility with Deckhouse. Has no effect.
                type: string
              updatePolicy:
                description: Accepted for compatibility with Deckhouse. Has no effect.
                type: string
              version:
                description: Version of the schema that the settings are written in. Defaults to the latest.
                format: int32
                maximum: 1000000.0
                minimum: 1.0
                nullable: true
                type: integer
            type: object
          status:
            description: >-
              Whether a ModuleConfig was accepted. The state of the module is in its Module
              resource.
            nullable: true
            properties:
              conditions:
                description: The condition `Accepted`.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status last changed, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: Human-readable details.
                      type: string
                    observedGeneration:
                      description: The generation that this condition describes.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason code in CamelCase.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              message:
                description: Why the ModuleConfig was rejected.
                type: string
              observedGeneration:
                description: The generation that this status describes.
                format: int64
                nullable: true
                type: integer
              version:
                description: Version of the schema that the settings were converted to.
                type: string
            type: object
        required:
        - spec
        title: ModuleConfig
        type: object
        x-kubernetes-validations:
        - message: "global hooks always run: the ModuleConfig 'global' has only settings and their version"
          rule: >-
            self.metadata.name != 'global' || !(has(self.spec.enabled) ||
            has(self.spec.maintenance))
    served: true
    storage: true
    subresources:
      status: {}
