apiVersion: db.example.com/v1
kind: Backup
metadata:
  name: orders
  namespace: shop
  generation: 3
  resourceVersion: "48211"
  uid: 6f1c0e0a-52f5-4f0b-9d3e-0c7d1f1b2a90
  creationTimestamp: "2026-03-01T08:00:00Z"
  labels: {app.kubernetes.io/name: orders, app.kubernetes.io/part-of: shop}
spec: {database: orders, maxMinutes: 60}
status: {startedAt: "2026-02-28T23:50:00Z", finishedAt: "2026-03-01T00:10:30Z"}
