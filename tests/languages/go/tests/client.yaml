cases:
  - name: writes of the client become operations, and later reads see them
    hook: conformance
    settings: {action: client}
    cluster:
      - {apiVersion: v1, kind: Secret, metadata: {namespace: default, name: a, labels: {role: input}}}
      - {apiVersion: v1, kind: Secret, metadata: {namespace: default, name: b, resourceVersion: "7"}}
    expect:
      values: {internal: {listed: [b, d], conflict: true, exists: true}}
      operations:
        - {operation: delete, target: {kind: Secret, name: a}, propagation: Background, onFailure: true}
        - {operation: json-patch, target: {name: b}, patch: [{op: test, path: /metadata/resourceVersion, value: "7"}]}
        - {operation: merge-patch, target: {name: b}, patch: {metadata: {labels: {role: input}}}}
        - {operation: create, object: {kind: Secret, metadata: {name: d}}}
  - name: an Eviction can be created like an object
    hook: conformance
    settings: {action: create-eviction}
    expect:
      operations:
        - {operation: delete, subresource: eviction, target: {kind: Pod, name: web-0}}
