type: Application
name: resize-volumes
version: 1.0.0
descriptions:
  en: Grows the volumes of a StatefulSet without deleting a Pod or a PersistentVolumeClaim.
# What the release does on its behalf. Stored approvals cover this list.
permissions:
  - {apiGroups: [apps], kinds: [StatefulSet], verbs: [watch, delete]}
  - {apiGroups: [""], kinds: [PersistentVolumeClaim], verbs: [watch, patch]}
