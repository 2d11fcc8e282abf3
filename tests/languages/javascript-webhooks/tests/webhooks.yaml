cases:
  - name: deny
    hook: validate
    trigger: {validating: {binding: replicas.example.com, request: {operation: CREATE, object: {spec: {replicas: 11}}}}}
    expect: {answer: {allowed: false, message: too many replicas}}
  - name: allow with a warning
    hook: validate
    trigger: {validating: {binding: replicas.example.com, request: {operation: CREATE, object: {spec: {replicas: 1}}}}}
    expect: {answer: {allowed: true, warnings: [prefer 3 replicas]}}
  - name: mutate
    hook: mutate
    trigger: {mutating: {binding: defaults.example.com, request: {operation: CREATE, object: {spec: {replicas: 1}}}}}
    expect: {answer: {allowed: true, object: {spec: {replicas: 3}}}}
  - name: convert
    hook: convert
    trigger:
      conversion:
        binding: baskets
        request: {desiredAPIVersion: example.com/v2, objects: [{apiVersion: example.com/v1, kind: Basket, metadata: {name: a}}]}
    expect: {answer: {objects: [{apiVersion: example.com/v2, kind: Basket, metadata: {name: a}}]}}
