apiVersion: deckhouse.io/v1alpha1
kind: Application
metadata: {name: web, namespace: shop, generation: 1}
status:
  observedGeneration: 1
  summary: {state: Pending, message: "applying the objects", tip: ""}
  conditions:
    - {type: Ready, status: "False", reason: Pending}
    - {type: Reconciling, status: "True", reason: Pending}
