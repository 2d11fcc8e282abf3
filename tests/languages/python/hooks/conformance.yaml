configVersion: v1
beforeHelm: 10
kubernetes:
  - {name: inputs, kind: ConfigMap, jqFilter: .data.word, labelSelector: {matchLabels: {role: input}}}
