type: object
properties:
  word: {type: string, default: first}
