apiVersion: deckhouse.io/v1alpha1
kind: Application
metadata: {name: web, namespace: shop, generation: 2}
status:
  observedGeneration: 2
  summary: {state: Degraded, message: "a PersistentVolumeClaim would be deleted", tip: ""}
  conditions:
    - {type: Ready, status: "False", reason: ApprovalRequired}
    - {type: Stalled, status: "True", reason: ApprovalRequired}
