type: object
required: [values]
properties:
  values:
    type: array
    minItems: 1
    items:
      type: object
      required: [kind, name, field, to]
      properties:
        apiVersion: {type: string, default: v1}
        kind: {type: string}
        name: {type: string}
        field: {type: string, pattern: "^/", description: JSON pointer in the object. The data of a Secret is decoded.}
        to: {type: string, pattern: "^/", description: JSON pointer in the values.}
        optional: {type: boolean, default: false, description: Do not wait for the field.}
