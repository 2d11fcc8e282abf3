x-config-version: 2
type: object
properties:
  limits:
    type: object
    default: {}
    properties:
      pods: {type: integer, minimum: 0, default: 100, description: The most that a Team may ask for.}
