type: Application
name: webhook-certificate
version: 1.0.0
descriptions:
  en: Issues and renews the certificate of a webhook Service, and injects its CA.
permissions:
  - apiGroups: [admissionregistration.k8s.io]
    kinds: [ValidatingWebhookConfiguration, MutatingWebhookConfiguration]
    verbs: [apply]
    cluster: true
