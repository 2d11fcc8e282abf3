apiVersion: v1
type: Application
name: backup
version: 0.1.0
stage: Experimental
descriptions:
  en: Notes that are backed up before each change, on a schedule and on request.
permissions:
  - {apiGroups: [batch], kinds: [Job], verbs: [watch, create]}
  - {apiGroups: [""], kinds: [ConfigMap], verbs: [create]}
