---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/name: barbless
    heritage: deckhouse
  name: applications.deckhouse.io
spec:
  group: deckhouse.io
  names:
    kind: Application
    plural: applications
    singular: application
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.packageName
      name: Package
      type: string
    - jsonPath: .spec.packageVersion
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
            description: What a user wants of an application.
            properties:
              maintenance:
                description: A kind of maintenance.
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
                  Repository that has the package; `local`, the folders of the operator, if
                  absent.
                maxLength: 253
                minLength: 1
                nullable: true
                type: string
              packageVersion:
                description: Version of the package, with or without a leading `v`.
                maxLength: 128
                minLength: 1
                type: string
              releaseChannel:
                description: Channel that the version was taken from; for information.
                nullable: true
                type: string
              resourceRequests:
                description: Replicas and resources of workloads, over those of the package.
                items:
                  description: Replicas and resources of one workload.
                  properties:
                    containers:
                      description: Its containers.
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
                      description: Its name.
                      type: string
                    replicas:
                      description: Its replicas.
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
                description: >-
                  Secrets and ConfigMaps of the namespace that hold settings. They are merged in
                  order, beneath `settings`.
                items:
                  description: A key of a Secret or ConfigMap that holds settings.
                  properties:
                    kind:
                      description: Kind of the object.
                      enum:
                      - Secret
                      - ConfigMap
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
                      description: Key in its data. Defaults to `values.yaml`.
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
                description: How new versions are taken.
                nullable: true
                properties:
                  blockOnAlerts:
                    description: Alerts that stop an update.
                    nullable: true
                    properties:
                      enabled:
                        default: false
                        description: Whether alerts stop it.
                        type: boolean
                      severity:
                        default: 4
                        description: Alerts up to this severity do; 0 is the worst.
                        format: int32
                        maximum: 9.0
                        minimum: 0.0
                        type: integer
                    type: object
                  mode:
                    default: AutoPatch
                    description: Which new versions are taken by themselves.
                    enum:
                    - AutoPatch
                    - Auto
                    - Manual
                    type: string
                  windows:
                    description: When; at any time if empty.
                    items:
                      description: Hours at which updates happen.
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
                          description: Begin, `HH:MM` in UTC.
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
              message: "the field is immutable: make another Application"
              rule: self.packageName == oldSelf.packageName
            - fieldPath: .packageRepositoryName
              message: "the field is immutable: change the PackageRepository, or make another Application"
              rule: "(has(self.packageRepositoryName) ? self.packageRepositoryName : 'local') == (has(oldSelf.packageRepositoryName) ? oldSelf.packageRepositoryName : 'local')"
          status:
            description: What has become of an application.
            nullable: true
            properties:
              conditions:
                description: In detail.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status changed last, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: For users.
                      type: string
                    observedGeneration:
                      description: Generation that it is about.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Which.
                      type: string
                  required:
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              currentVersion:
                description: What is applied.
                nullable: true
                properties:
                  channel:
                    description: Channel.
                    type: string
                  version:
                    default: ""
                    description: Version.
                    type: string
                type: object
              deletionStep:
                description: How far a deletion has come; another process goes on there.
                nullable: true
                type: string
              health:
                description: "Health of its objects, the worst first: Healthy, Suspended, Progressing, Missing, Degraded or Unknown."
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
              lastAppliedConfiguration:
                description: The effective settings of what is applied.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              observedGeneration:
                description: Generation of the object that this is about.
                format: int64
                nullable: true
                type: integer
              recentRuns:
                description: The last runs of hooks when the status changed last, the oldest first.
                items:
                  description: One run of a hook.
                  properties:
                    binding:
                      description: Why it ran.
                      type: string
                    hook:
                      description: The hook.
                      type: string
                    id:
                      description: Its number, for `barbless runs` and `barbless logs`.
                      format: int64
                      type: integer
                    result:
                      description: "`Succeeded`, or the reason of its failure."
                      type: string
                    startTime:
                      description: When it began, RFC 3339.
                      type: string
                  required:
                  - binding
                  - hook
                  - id
                  - result
                  - startTime
                  type: object
                type: array
              summary:
                description: In words.
                nullable: true
                properties:
                  message:
                    default: ""
                    description: Why.
                    type: string
                  state:
                    default: ""
                    description: One of Pending, Failed, Updating, Ready, Degraded, Frozen, Suspended, Deleting.
                    type: string
                  tip:
                    default: ""
                    description: What to do.
                    type: string
                type: object
              suspensionStep:
                description: How far a suspension has come that has not ended; another process goes on there.
                nullable: true
                type: string
              tracking:
                description: How the last apply, rollback or removal goes on, or ended.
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
              urls:
                description: Where users find it.
                items:
                  description: An address of an application.
                  properties:
                    description:
                      default: ""
                      description: What is there.
                      type: string
                    url:
                      description: The address.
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
        - message: the name of an Application has 24 characters at most
          rule: self.metadata.name.size() <= 24
        - message: the name of an Application has no dots
          rule: "!self.metadata.name.contains('.')"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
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
            description: Where a package is and what uses it.
            nullable: true
            properties:
              availableRepositories:
                description: Repositories that have it.
                items:
                  type: string
                type: array
              instances:
                description: Applications by namespace.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              instancesOverall:
                description: How many they are.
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
            description: Which version of which package of which repository.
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
            description: What is known about a version of a package.
            nullable: true
            properties:
              bundle:
                description: Where the metadata was read.
                nullable: true
                properties:
                  digest:
                    description: >-
                      Digest of its manifest in the registry. This is what is installed, wherever the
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
                description: In detail.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status changed last, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: For users.
                      type: string
                    observedGeneration:
                      description: Generation that it is about.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Which.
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
                description: Generation of the object that this is about.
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
                description: Applications of this version.
                items:
                  description: An application.
                  properties:
                    name:
                      description: Its name.
                      type: string
                    namespace:
                      description: Its namespace.
                      type: string
                  required:
                  - name
                  - namespace
                  type: object
                type: array
              usedByCount:
                description: How many they are.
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
            description: Where packages come from.
            properties:
              registry:
                description: The registry.
                properties:
                  ca:
                    description: Certificate of its authority, PEM.
                    nullable: true
                    type: string
                  dockerCfg:
                    description: Credentials as in a docker configuration, in base64.
                    nullable: true
                    type: string
                  login:
                    description: Name to log in with.
                    nullable: true
                    type: string
                  password:
                    description: Password to log in with.
                    nullable: true
                    type: string
                  repo:
                    description: Its address and path.
                    type: string
                  scheme:
                    description: A scheme of addresses.
                    enum:
                    - HTTP
                    - HTTPS
                    - http
                    - https
                    nullable: true
                    type: string
                  shareCredentialsWith:
                    description: >-
                      Namespaces in which templates get the credentials, for image pull secrets; `*`
                      matches any text.
                    items:
                      type: string
                    type: array
                required:
                - repo
                type: object
              scanInterval:
                default: 6h
                description: How often it is looked through.
                pattern: ^(\d+h)?(\d+m)?(\d+s)?$
                type: string
            required:
            - registry
            type: object
          status:
            description: What was found in a repository.
            nullable: true
            properties:
              conditions:
                description: In detail.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status changed last, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: For users.
                      type: string
                    observedGeneration:
                      description: Generation that it is about.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Which.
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
                description: For users.
                type: string
              observedGeneration:
                description: Generation that was scanned last.
                format: int64
                nullable: true
                type: integer
              packages:
                description: Packages that it has.
                items:
                  description: A package of a repository.
                  properties:
                    name:
                      description: Its name.
                      type: string
                    releaseChannels:
                      additionalProperties:
                        type: string
                      description: Versions by release channel.
                      type: object
                    type:
                      default: ""
                      description: Its type.
                      type: string
                  required:
                  - name
                  type: object
                type: array
              packagesCount:
                description: How many they are.
                format: int64
                nullable: true
                type: integer
              phase:
                description: "`Active`, or `Error` if the registry could not be listed."
                type: string
              syncTime:
                description: When it was looked through last, RFC 3339.
                type: string
            type: object
        required:
        - spec
        title: PackageRepository
        type: object
        x-kubernetes-validations:
        - message: the name 'local' stands for the folders of the operator
          rule: self.metadata.name != 'local'
        - message: "the name is a label value: 63 characters at most"
          rule: self.metadata.name.size() <= 63
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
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
              A module that the operator has. The operator writes this; users write a
              ModuleConfig.
            properties:
              critical:
                description: It runs before all others.
                type: boolean
              namespace:
                description: The namespace of its release.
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
            description: What has become of an application.
            nullable: true
            properties:
              conditions:
                description: In detail.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status changed last, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: For users.
                      type: string
                    observedGeneration:
                      description: Generation that it is about.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Which.
                      type: string
                  required:
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              currentVersion:
                description: What is applied.
                nullable: true
                properties:
                  channel:
                    description: Channel.
                    type: string
                  version:
                    default: ""
                    description: Version.
                    type: string
                type: object
              deletionStep:
                description: How far a deletion has come; another process goes on there.
                nullable: true
                type: string
              health:
                description: "Health of its objects, the worst first: Healthy, Suspended, Progressing, Missing, Degraded or Unknown."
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
              lastAppliedConfiguration:
                description: The effective settings of what is applied.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              observedGeneration:
                description: Generation of the object that this is about.
                format: int64
                nullable: true
                type: integer
              recentRuns:
                description: The last runs of hooks when the status changed last, the oldest first.
                items:
                  description: One run of a hook.
                  properties:
                    binding:
                      description: Why it ran.
                      type: string
                    hook:
                      description: The hook.
                      type: string
                    id:
                      description: Its number, for `barbless runs` and `barbless logs`.
                      format: int64
                      type: integer
                    result:
                      description: "`Succeeded`, or the reason of its failure."
                      type: string
                    startTime:
                      description: When it began, RFC 3339.
                      type: string
                  required:
                  - binding
                  - hook
                  - id
                  - result
                  - startTime
                  type: object
                type: array
              summary:
                description: In words.
                nullable: true
                properties:
                  message:
                    default: ""
                    description: Why.
                    type: string
                  state:
                    default: ""
                    description: One of Pending, Failed, Updating, Ready, Degraded, Frozen, Suspended, Deleting.
                    type: string
                  tip:
                    default: ""
                    description: What to do.
                    type: string
                type: object
              suspensionStep:
                description: How far a suspension has come that has not ended; another process goes on there.
                nullable: true
                type: string
              tracking:
                description: How the last apply, rollback or removal goes on, or ended.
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
              urls:
                description: Where users find it.
                items:
                  description: An address of an application.
                  properties:
                    description:
                      default: ""
                      description: What is there.
                      type: string
                    url:
                      description: The address.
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
              What a user wants of the module of the same name, or of the global values if
              the name is `global`.
            properties:
              enabled:
                description: Whether the module runs; the platform decides if absent.
                nullable: true
                type: boolean
              maintenance:
                description: A kind of maintenance.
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
                description: Version of the schema that the settings are written in; the latest if absent.
                format: int32
                maximum: 1000000.0
                minimum: 1.0
                nullable: true
                type: integer
            type: object
          status:
            description: Whether a ModuleConfig was accepted. What became of the module is in its Module.
            nullable: true
            properties:
              conditions:
                description: The condition `Accepted`.
                items:
                  description: One condition, as `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      default: ""
                      description: When the status changed last, RFC 3339.
                      type: string
                    message:
                      default: ""
                      description: For users.
                      type: string
                    observedGeneration:
                      description: Generation that it is about.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      default: ""
                      description: Stable reason.
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      description: Which.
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
                description: Why it is refused.
                type: string
              observedGeneration:
                description: Generation of the object that this is about.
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
