type: Application
name: pod-defaults
version: 1.0.0
descriptions:
  en: Sets placement, pull secrets, resources and the restricted security context on every Pod template.
