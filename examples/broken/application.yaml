apiVersion: deckhouse.io/v1alpha1
kind: Application
metadata:
  name: broken
spec:
  packageName: broken
  packageVersion: 0.1.0
