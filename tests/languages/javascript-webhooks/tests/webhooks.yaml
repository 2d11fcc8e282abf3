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
