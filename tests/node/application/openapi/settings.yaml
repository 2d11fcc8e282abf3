type: object
required: [image]
properties:
  name: {type: string, default: world, description: Who is greeted.}
  image: {type: string, description: The operator's image. It is the only one that the nodes are known to have.}
  port: {type: string, default: "8001", description: The container exits if this is not a number.}
