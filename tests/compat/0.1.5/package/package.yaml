apiVersion: v1
type: Application
name: compat
version: 1.0.0
stage: Experimental
descriptions:
  en: Generates names, passwords and keys that an upgrade of Barbless must not change.
permissions:
  - {apiGroups: [""], kinds: [ConfigMap], verbs: [watch, apply, patch]}
  - {apiGroups: [""], kinds: [Secret], verbs: [use], names: ["*-tls"]}
  - {apiGroups: [batch], kinds: [Job], verbs: [watch, create]}
httpHosts: [server.example.com]
