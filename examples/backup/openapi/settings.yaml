type: object
properties:
  text:
    type: string
    description: The notes.
    default: Nothing yet.
  schedule:
    type: string
    description: When a backup is made, as a crontab. Without it, there are no scheduled backups.
