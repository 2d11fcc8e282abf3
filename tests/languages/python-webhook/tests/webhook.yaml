cases:
  - name: a webhook denies
    hook: conformance
    settings: {action: validate}
    trigger: {validating: {binding: replicas.example.com, request: {operation: CREATE, object: {spec: {replicas: 11}}}}}
    expect: {answer: {allowed: false, message: too many replicas}}
  - name: a webhook allows with a warning
    hook: conformance
    settings: {action: validate}
    trigger: {validating: {binding: replicas.example.com, request: {operation: CREATE, object: {spec: {replicas: 1}}}}}
    expect: {answer: {allowed: true, warnings: [prefer 3 replicas]}}
  - name: a webhook changes the object with a JSON patch
    hook: conformance
    settings: {action: mutate}
    trigger: {mutating: {binding: defaults.example.com, request: {operation: CREATE, object: {spec: {replicas: 1}}}}}
    expect: {answer: {allowed: true, object: {spec: {replicas: 3}}}}
