# What an administrator would apply. Only `barbless dev` reads this.
objects:
  - apiVersion: deckhouse.io/v1alpha1
    kind: ModuleConfig
    metadata: {name: global}
    spec:
      settings: {clusterName: playground}
  - apiVersion: deckhouse.io/v1alpha1
    kind: ModuleConfig
    metadata: {name: teams}
    spec:
      # Converted by modules/teams/openapi/conversions/v2.yaml.
      version: 1
      settings: {maxPods: 50}
  - apiVersion: v1
    kind: Namespace
    metadata:
      name: team-web
      labels: {example.com/team: web}
  - apiVersion: example.com/v1
    kind: Team
    metadata: {name: web}
    spec: {pods: 20}
  - apiVersion: deckhouse.io/v1alpha1
    kind: Application
    metadata: {name: banner}
    spec: {packageName: banner, packageVersion: 0.1.0}
change:
  objects:
    - apiVersion: deckhouse.io/v1alpha1
      kind: ModuleConfig
      metadata: {name: headroom}
      spec: {enabled: true}
