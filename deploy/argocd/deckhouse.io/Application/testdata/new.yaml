apiVersion: deckhouse.io/v1alpha1
kind: Application
metadata: {name: web, namespace: shop, generation: 1}
status:
  observedGeneration: 0
