type: object
properties:
  replicas:
    type: integer
    description: Web servers.
    minimum: 1
    maximum: 5
    default: 1
  publicUrl:
    type: string
    description: Address under which users reach the reader, for links in feeds. The Service's name if unset.
    pattern: '^https?://'
    x-example: https://reader.example.com
  adminName:
    type: string
    description: Name of the first user. Its password is in the Secret `d8a-<application>-credentials`.
    minLength: 1
    maxLength: 64
    default: admin
    x-deckhouse-immutable: true
  pollingMinutes:
    type: integer
    description: How often feeds are fetched.
    minimum: 1
    maximum: 1440
    default: 60
  logLevel:
    type: string
    enum: [debug, info, warning, error]
    default: info
  storage:
    type: object
    default: {}
    properties:
      size:
        type: string
        description: Space for the database.
        pattern: '^[1-9][0-9]*(Mi|Gi|Ti)$'
        default: 1Gi
        x-deckhouse-immutable: true
      className:
        type: string
        description: Storage class; the default one of the cluster if unset.
        x-deckhouse-immutable: true
  backup:
    type: object
    default: {}
    properties:
      schedule:
        type: string
        description: When to back up the database, as a crontab in UTC. Only before upgrades if unset.
        x-example: 0 3 * * *
      keep:
        type: integer
        description: How many backups are kept.
        minimum: 1
        default: 14
      size:
        type: string
        description: Space for the backups. It counts when the first one is made.
        pattern: '^[1-9][0-9]*(Mi|Gi|Ti)$'
        default: 5Gi
x-deckhouse-validations:
  - expression: "self.replicas == 1 || self.pollingMinutes >= 5"
    message: several web servers fetch each feed on their own, so poll at most every 5 minutes
