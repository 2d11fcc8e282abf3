type: Application
name: ingress-to-httproute
version: 1.0.0
descriptions:
  en: Replaces Ingresses with HTTPRoutes of a Gateway.
