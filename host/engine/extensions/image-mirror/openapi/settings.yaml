type: object
required: [mirrors]
properties:
  mirrors:
    description: The replacement for each registry, or registry and path. The longest match wins.
    type: object
    minProperties: 1
    additionalProperties: {type: string, minLength: 1}
  optional: {type: boolean, default: false, description: Do not fail if no image has a mirrored prefix.}
