apiVersion: net.example.com/v1
kind: Route
metadata:
  name: orders
  namespace: shop
  generation: 3
  resourceVersion: "48211"
  uid: 6f1c0e0a-52f5-4f0b-9d3e-0c7d1f1b2a90
  creationTimestamp: "2026-03-01T08:00:00Z"
  labels: {app.kubernetes.io/name: orders, app.kubernetes.io/part-of: shop}
spec: {hosts: [shop.example.com], rules: [{path: /orders, backend: {name: orders, port: 8080}}]}
status:
  gateways:
    - name: public
      generation: 3
      conditions:
        - {type: Attached, status: "True", reason: Attached, message: attached, lastTransitionTime: "2026-03-01T08:05:00Z"}
        - {type: Resolved, status: "False", reason: NotFound, message: no backend, lastTransitionTime: "2026-03-01T08:05:00Z"}
    - name: internal
      generation: 3
      conditions:
        - {type: Attached, status: "True", reason: Attached, message: attached, lastTransitionTime: "2026-03-01T08:05:00Z"}
        - {type: Resolved, status: "False", reason: NotFound, message: no backend, lastTransitionTime: "2026-03-01T08:05:00Z"}
