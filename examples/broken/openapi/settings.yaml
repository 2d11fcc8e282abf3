type: object
properties:
  greeting:
    type: string
    description: What the server answers. It exits without one, and this schema fails to require it.
    default: ""
