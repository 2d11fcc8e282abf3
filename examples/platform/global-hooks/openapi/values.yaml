x-extend:
  schema: config-values.yaml
type: object
properties:
  discovery:
    type: object
    default: {}
    properties:
      zones:
        type: array
        items: {type: string}
        default: []
  headroomEnabled:
    type: boolean
    description: Switches the module headroom, unless its ModuleConfig does.
