apiVersion: db.example.com/v1
kind: Database
metadata:
  name: orders
  namespace: shop
  generation: 3
  resourceVersion: "48211"
  uid: 6f1c0e0a-52f5-4f0b-9d3e-0c7d1f1b2a90
  creationTimestamp: "2026-03-01T08:00:00Z"
  labels: {app.kubernetes.io/name: orders, app.kubernetes.io/part-of: shop}
spec: {engine: postgres, version: "17", instances: 3, storage: {size: 20Gi, class: fast}}
status: {observedGeneration: 3, phase: Running, readyInstances: 3}
