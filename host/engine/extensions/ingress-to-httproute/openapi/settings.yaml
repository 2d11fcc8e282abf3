type: object
required: [gateway]
properties:
  gateway:
    type: object
    required: [name]
    properties:
      name: {type: string, pattern: '^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$'}
      namespace: {type: string, minLength: 1, description: The default is the namespace of each route.}
  ingressClassName: {type: string, description: Replace only the Ingresses of this class. An empty text selects those without one.}
  httpPort: {type: integer, default: 80, description: The port of the Gateway's HTTP listener.}
  httpsPort: {type: integer, default: 443, description: The port of its HTTPS listener.}
  redirectStatus: {type: integer, default: 308, enum: [301, 302, 307, 308], description: For the redirect to HTTPS. Gateway API before 1.5 has only 301 and 302.}
  ignoreAnnotations:
    description: The annotations to drop. A final * matches any text.
    type: array
    items: {type: string, minLength: 1}
  optional: {type: boolean, default: false, description: Do not fail if there is no Ingress.}
