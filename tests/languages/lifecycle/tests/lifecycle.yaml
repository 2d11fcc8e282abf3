cases:
  - name: an afterRender hook edits the rendered objects
    hook: label
    snapshots:
      "barbless:rendered":
        objects:
          - {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}
          - {apiVersion: v1, kind: ConfigMap, metadata: {name: other}}
    expect:
      operations:
        - operation: create-or-update
          object: {metadata: {name: web, labels: {team: shop}}, spec: {ports: [{port: 80}]}}
  - name: a hook answers not yet
    hook: wait
    settings: {action: wait}
    expect: {error: {code: HookNotYet, message: the database starts, retryAfterMs: 7000}}
  - name: a hook knows the previous version, and publishes an output
    hook: announce
    snapshots:
      "barbless:release": {objects: [{action: Upgrade, applied: true, previousVersion: 1.0.0}]}
    expect: {values: {"barbless:output:from": 1.0.0}}
  - name: a run is an installation by default
    hook: announce
    expect: {values: {"barbless:output:from": null}}
