cases:
  - name: writes of the client become operations, and later reads see them
    hook: clients
    settings: {action: write}
    cluster:
      - {apiVersion: v1, kind: Secret, metadata: {namespace: default, name: a, labels: {role: input}}}
      - {apiVersion: v1, kind: Secret, metadata: {namespace: default, name: b, resourceVersion: "7"}}
    expect:
      values: {internal: {listed: [b, d], deleted: 404, exists: 409, stale: 409}}
      operations:
        - {operation: delete, target: {kind: Secret, name: a}, propagation: Background, onFailure: true}
        - {operation: json-patch, target: {name: b}, patch: [{op: test, path: /metadata/resourceVersion, value: "7"}]}
        - {operation: merge-patch, target: {name: b}, patch: {metadata: {labels: {role: input}}}}
        - {operation: json-patch, target: {name: b}, patch: [{op: add, path: /data}]}
        - {operation: create, object: {kind: Secret, metadata: {name: d}}}
        - {operation: merge-patch, target: {name: d}, patch: {type: Opaque}}
  - name: the dynamic client discovers kinds
    hook: clients
    settings: {action: discover}
    cluster: [{apiVersion: v1, kind: Secret, metadata: {name: a}}]
    expect: {values: {internal: {listed: [a]}}}
  - name: requests
    hook: clients
    settings: {action: post, url: "https://api.example.com/a"}
    http: [{method: POST, url: "https://api.example.com/a?b=c", status: 201, body: '{"pong": 1}'}]
    expect: {values: {internal: {status: 201, body: {pong: 1}}}}
  - name: requests reports a denial
    hook: clients
    settings: {action: post, url: "https://other.example.com/"}
    expect: {error: {message: does not request other.example.com}}
