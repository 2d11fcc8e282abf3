apiVersion: deckhouse.io/v1alpha1
kind: Application
metadata: {name: web, namespace: shop, generation: 2}
status:
  observedGeneration: 2
  summary: {state: AwaitingApproval, message: "the request is not approved", tip: ""}
  conditions:
    - {type: Ready, status: "True", reason: Ready}
    - {type: Stalled, status: "True", reason: AwaitingApproval}
