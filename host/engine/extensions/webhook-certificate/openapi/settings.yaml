type: object
required: [service, secretName]
properties:
  service: {type: string, description: Name of the Service that the API server calls.}
  secretName: {type: string, description: "Name of the Secret to add, with tls.crt, tls.key and ca.crt."}
