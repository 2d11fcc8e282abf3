type: object
properties:
  word: {type: string, default: first}
  apiKey: {type: string}
