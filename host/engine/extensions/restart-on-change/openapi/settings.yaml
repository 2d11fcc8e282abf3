type: object
required: [objects]
properties:
  objects:
    type: array
    minItems: 1
    items:
      type: object
      required: [kind, name]
      properties:
        kind: {type: string, enum: [Secret, ConfigMap]}
        name: {type: string}
  optional: {type: boolean, default: false, description: Do not fail if no workload uses one of the objects.}
