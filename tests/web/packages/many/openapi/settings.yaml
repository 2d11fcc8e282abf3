type: object
properties:
  objects: {type: integer, default: 100}
