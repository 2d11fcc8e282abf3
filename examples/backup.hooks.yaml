# The hooks of backup/ as an attachment, for a chart that has the ConfigMap NAME-notes.
hooks:
  - name: notes
    scriptFile: backup.js
    permissions:
      - {apiGroups: [batch], kinds: [Job], verbs: [watch, create]}
      - {apiGroups: [""], kinds: [ConfigMap], verbs: [create]}
