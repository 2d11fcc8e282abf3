type: object
properties:
  nodeSelector: {type: object, additionalProperties: {type: string}}
  tolerations:
    type: array
    items:
      type: object
      properties:
        key: {type: string}
        operator: {type: string}
        value: {type: string}
        effect: {type: string}
        tolerationSeconds: {type: integer}
  affinity: {type: object, additionalProperties: true}
  topologySpreadConstraints: {type: array, items: {type: object, additionalProperties: true}}
  priorityClassName: {type: string}
  imagePullSecrets:
    description: The names of Secrets in the namespace of each Pod.
    type: array
    items: {type: string, minLength: 1}
  resources:
    description: For each container, including init containers.
    type: object
    properties:
      requests: {type: object, additionalProperties: true}
      limits: {type: object, additionalProperties: true}
  restricted: {type: boolean, default: false, description: Make each Pod meet the Pod Security level restricted.}
  runAsUser: {type: integer, minimum: 1, description: The user of Pods that name none.}
  exempt:
    description: The names of the workloads that restricted and runAsUser leave alone.
    type: array
    items: {type: string}
  overwrite: {type: boolean, default: false, description: Replace what the chart has set.}
  optional: {type: boolean, default: false, description: Do not fail if there is no Pod template or no workload of a name in exempt.}
