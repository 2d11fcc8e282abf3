apiVersion: v1
type: Application
name: miniflux
version: 0.1.0
stage: Preview
category: Productivity
descriptions:
  en: Miniflux, a small feed reader, with its PostgreSQL database.
requirements:
  kubernetes:
    constraint: ">=1.30.0"
# What the hooks ask for. The operator grants all of it, some of it, or nothing.
permissions:
  # Feed lists of the users (watch), heartbeat and backup marker (the rest).
  - apiGroups: [""]
    kinds: [ConfigMap]
    verbs: [watch]
  - apiGroups: [""]
    kinds: [ConfigMap]
    verbs: [apply, delete]
    names: ["d8a-*-heartbeat", "d8a-*-backup-marker"]
  # The generated passwords: made once, and replaced by a rotation. A selection by label may show any name.
  - apiGroups: [""]
    kinds: [Secret]
    verbs: [watch]
  - apiGroups: [""]
    kinds: [Secret]
    verbs: [create, patch]
    names: ["d8a-*-credentials"]
  - apiGroups: [""]
    kinds: [Secret]
    verbs: [create, patch, delete]
    names: ["d8a-*-next-password"]
  - apiGroups: [""]
    kinds: [Secret]
    verbs: [patch]
    names: ["d8a-*-env"]
  # Backups, restores and rotations.
  - apiGroups: [batch]
    kinds: [Job]
    verbs: [watch, create]
  - apiGroups: [""]
    kinds: [PersistentVolumeClaim]
    verbs: [create]
    names: ["d8a-*-backups"]
  # The address of the web Service.
  - apiGroups: [""]
    kinds: [Service]
    verbs: [watch]
