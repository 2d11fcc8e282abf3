apiVersion: storage.cloud.example.com/v1
kind: Bucket
metadata:
  name: orders
  namespace: shop
  generation: 3
  resourceVersion: "48211"
  uid: 6f1c0e0a-52f5-4f0b-9d3e-0c7d1f1b2a90
  creationTimestamp: "2026-03-01T08:00:00Z"
  labels: {app.kubernetes.io/name: orders, app.kubernetes.io/part-of: shop}
spec: {region: eu-west-1, versioning: true, tags: {team: shop, stage: production}}
status:
  conditions:
    - {type: Synced, status: "True", reason: Done, message: in sync, lastTransitionTime: "2026-03-01T08:05:00Z"}
    - {type: Ready, status: "True", reason: Available, message: available, lastTransitionTime: "2026-03-01T08:05:00Z"}
