x-extend:
  schema: config-values.yaml
type: object
properties:
  internal:
    type: object
    default: {}
    properties:
      shares:
        type: array
        default: []
        items:
          type: object
          properties:
            namespace: {type: string}
            team: {type: string}
            pods: {type: integer}
