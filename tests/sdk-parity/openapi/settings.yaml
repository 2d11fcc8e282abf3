type: object
properties:
  storage: {type: object, default: {}, properties: {size: {type: string, default: 1Gi}}}
  proxy: {type: object, properties: {port: {type: integer, default: 80}}}
  users: {type: array, items: {type: object, properties: {role: {type: string, default: reader}}}}
