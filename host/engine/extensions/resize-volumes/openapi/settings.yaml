type: object
required: [statefulSet, size]
properties:
  statefulSet: {type: string, description: Name of a rendered StatefulSet.}
  claimTemplate: {type: string, description: Name of one of its volumeClaimTemplates. Needed if it has several.}
  size: {type: string, pattern: '^[0-9]+(\.[0-9]+)?([KMGTP]i|[kMGTP])?$', description: The new size such as 20Gi.}
