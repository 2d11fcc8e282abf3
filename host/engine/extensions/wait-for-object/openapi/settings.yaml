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
        apiVersion: {type: string, default: v1}
        kind: {type: string}
        name: {type: string}
        condition: {type: string, description: The type of a condition that must be True or TYPE=STATUS. For an object without such a condition Ready and Healthy mean its health check. Without it the object has to exist.}
