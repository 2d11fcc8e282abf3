type: object
properties:
  clusterName:
    type: string
    default: unnamed
  tenancy:
    type: string
    description: Whether several teams share the cluster.
    enum: [Shared, Dedicated]
    default: Shared
