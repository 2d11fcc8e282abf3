# What templates see: the settings, and what hooks set.
x-extend:
  schema: settings.yaml
type: object
@OPEN_VALUES@properties:
  internal:
    type: object
    default: {}
    properties:
      greeting:
        type: string
