type: object
properties:
  persistent: {type: boolean, default: true}
