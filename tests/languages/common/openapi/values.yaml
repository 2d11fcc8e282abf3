x-extend: {schema: settings.yaml}
type: object
properties:
  internal: {type: object, default: {}, x-kubernetes-preserve-unknown-fields: true}
