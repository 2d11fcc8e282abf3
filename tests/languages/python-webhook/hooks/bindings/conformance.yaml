configVersion: v1
kubernetesValidating:
  - name: replicas.example.com
    rules: [{apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE]}]
kubernetesMutating:
  - name: defaults.example.com
    rules: [{apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE]}]
