cases:
  - name: deny
    hook: replicas.example.com
    trigger: {validating: {binding: replicas.example.com, request: {operation: CREATE, object: {spec: {replicas: 11}}}}}
    expect: {answer: {allowed: false, message: too many replicas}}
  - name: allow with a warning
    hook: replicas.example.com
    trigger: {validating: {binding: replicas.example.com, request: {operation: CREATE, object: {spec: {replicas: 1}}}}}
    expect: {answer: {allowed: true, warnings: [prefer 3 replicas]}}
  - name: read a snapshot
    hook: replicas.example.com
    snapshots: {freezes: {projections: [{name: freeze, projection: freeze}]}}
    trigger: {validating: {binding: replicas.example.com, request: {operation: CREATE, object: {spec: {replicas: 1}}}}}
    expect: {answer: {allowed: false, message: frozen}}
  - name: an error is no verdict
    hook: replicas.example.com
    trigger: {validating: {binding: replicas.example.com, request: {operation: CREATE, object: {spec: {replicas: many}}}}}
    expect: {error: {message: replicas is not a number}}
  - name: mutate, and keep a large integer
    hook: defaults.example.com
    trigger: {mutating: {binding: defaults.example.com, request: {operation: CREATE, object: {spec: {replicas: 1, id: 9007199254740993}}}}}
    expect: {answer: {allowed: true, object: {spec: {replicas: 3, id: 9007199254740993}}}}
  - name: convert
    hook: baskets
    trigger:
      conversion:
        binding: baskets
        request: {desiredAPIVersion: example.com/v2, objects: [{apiVersion: example.com/v1, kind: Basket, metadata: {name: a}}]}
    expect: {answer: {objects: [{apiVersion: example.com/v2, kind: Basket, metadata: {name: a}, spec: {from: v1, to: v2}}]}}
