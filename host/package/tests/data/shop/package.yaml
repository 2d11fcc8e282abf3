# A manifest with every key that a package of type Application can have.
apiVersion: v1
type: Application
name: shop
version: v1.4.0-rc.1
stage: General Availability
category: Commerce
descriptions:
  en: A shop with a database
  ru: Магазин с базой данных
requirements:
  kubernetes:
    constraint: ">= 1.29"
  deckhouse:
    constraint: ">= 1.70, < 3"
  modules:
    mandatory:
      - name: ingress-nginx
      - name: prometheus
        constraint: "^1.2"
    conditional:
      - name: istio
        constraint: ">= 2.0"
    anyOf:
      - name: storage
        description: Some storage
        modules:
          - name: sds-local-volume
          - name: csi-ceph
            constraint: ">= 0.5"
      - name: certificates
        modules:
          - name: csi-ceph
          - name: cert-manager
    noneOf:
      - name: legacy
        modules:
          - name: old-shop
            constraint: "< 2"
licensing:
  editions:
    _default:
      available: true
      enabledInBundles: [Default]
    se:
      available: false
disable:
  confirmation: true
  messages:
    en: All orders will be lost
permissions:
  - apiGroups: [""]
    kinds: [ConfigMap, Secret]
    verbs: [watch, create, apply, patch, delete]
    names: ["shop-*"]
  - apiGroups: [apps]
    kinds: [Deployment]
    verbs: [patch]
    cluster: false
