cases:
  - name: cluster
    hook: conformance
    settings: {action: cluster}
    cluster:
      - {apiVersion: v1, kind: Secret, metadata: {namespace: default, name: a, labels: {role: input}}}
      - {apiVersion: v1, kind: Secret, metadata: {name: b}}
      - {apiVersion: v1, kind: Secret, metadata: {namespace: other, name: c, labels: {role: input}}}
    expect:
      values: {internal: {listed: [a], found: true, missing: true, foreignIsForbidden: true}}
      logs: [request denied]
  - name: http
    hook: conformance
    settings: {action: http, url: "https://api.example.com/a?b=c"}
    http: [{url: "https://api.example.com/a?b=c", status: 201, body: pong}]
    expect: {values: {internal: {status: 201, body: pong}}}
  - name: a host that the package does not request
    hook: conformance
    settings: {action: http, url: "https://other.example.com/"}
    http: [{url: "https://other.example.com/"}]
    expect: {error: {message: does not request other.example.com}}
