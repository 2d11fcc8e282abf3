type: object
required: [service, secretName]
properties:
  service: {type: string, description: Name of the Service that the API server calls.}
  secretName: {type: string, description: Name of the Secret to add.}
  certName: {type: string, default: tls.crt, description: The key of the certificate in the Secret.}
  keyName: {type: string, default: tls.key, description: The key of its private key.}
  caName: {type: string, default: ca.crt, description: The key of the CA.}
  secretType:
    type: string
    enum: [kubernetes.io/tls, Opaque]
    description: By default Opaque if certName or keyName is changed. The type of an existing Secret cannot change.
  optional: {type: boolean, default: false, description: Do not fail if the release neither has nor names the Service.}
