apiVersion: deckhouse.io/v1alpha1
kind: Application
metadata: {name: web, namespace: shop, generation: 2}
status:
  observedGeneration: 1
  summary: {state: Ready, message: "", tip: ""}
  conditions:
    - {type: Ready, status: "True", reason: Ready}
