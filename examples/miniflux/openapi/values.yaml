x-extend:
  schema: settings.yaml
type: object
properties:
  internal:
    type: object
    description: What the hooks compute.
    default: {}
    properties:
      hooksVersion:
        type: string
        description: Version of the hooks that are loaded (hook `startup`).
      credentials:
        type: object
        description: Generated passwords (hook `credentials`).
        default: {}
        properties:
          database:
            type: string
            minLength: 16
          admin:
            type: string
            minLength: 16
      feeds:
        type: array
        description: Feeds from the ConfigMaps of the users (hook `feeds`).
        default: []
        items:
          type: object
          required: [title, url, source]
          properties:
            title:
              type: string
            url:
              type: string
            source:
              type: string
              description: Name of the ConfigMap.
      endpoint:
        type: string
        description: Address of the web Service inside the cluster (hook `endpoint`).
  # Kinds whose objects with the label of the instance go when the application is deleted, whoever made them. The
  # generated Secret and the volumes of the database outlive a suspension, so nothing else removes them.
  orphanResources:
    type: array
    default:
      - kind: Secret
        version: v1
      - kind: PersistentVolumeClaim
        version: v1
      - kind: Job
        version: batch/v1
      # A net under hook `cleanup`: a last heartbeat may come after it.
      - kind: ConfigMap
        version: v1
    items:
      type: object
      required: [kind, version]
      properties:
        kind:
          type: string
        version:
          type: string
