cases:
  - name: values and snapshots
    hook: conformance
    values: {internal: {old: 1, kept: é}}
    snapshots:
      inputs:
        objects:
          - {apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {role: input}}, data: {word: "one\n\u2028"}}
          - {apiVersion: v1, kind: ConfigMap, metadata: {name: b, labels: {role: input}}, data: {word: two}}
    expect:
      values: {internal: {old: null, copy: é, words: ["one\n\u2028", two]}}
      operations: []
      logs: [collected]
      metrics:
        - {name: conformance_runs, kind: counter, value: 1, labels: {a: b}}
        - {name: conformance_words, kind: gauge, value: 2}
  - name: operations
    hook: conformance
    settings: {action: operations}
    expect:
      operations:
        - {operation: create, object: {kind: ConfigMap, metadata: {name: a}}}
        - {operation: create-if-not-exists, object: {metadata: {name: b}}}
        - {operation: create-or-update, object: {metadata: {name: c}}}
        - {operation: merge-patch, target: {name: a}, patch: {data: {k: v}}, ignoreMissingObject: true}
        - {operation: json-patch, target: {name: a}, patch: [{op: remove, path: /data/k}]}
        - {operation: jq-patch, target: {name: b}, program: '.data.k = "v"'}
        - {operation: delete, target: {apiVersion: v1, kind: ConfigMap, name: c}, propagation: Background}
  - name: an error discards the operations
    hook: conformance
    settings: {action: error}
    expect: {error: {message: the database is not ready}, operations: []}
  - name: the clock shows the time of the run
    hook: conformance
    settings: {action: clock}
    now: 2031-02-03T04:05:06Z
    expect: {values: {internal: {now: 1927857906}}}
  - name: expiring a metric group discards what the run wrote to it
    hook: conformance
    settings: {action: groups}
    expect:
      metrics:
        - {expire: nodes}
        - {name: conformance_seen, group: nodes, kind: counter, value: 2}
  - name: an Eviction becomes a deletion of its Pod
    hook: conformance
    settings: {action: evict}
    expect:
      operations:
        - {operation: delete, subresource: eviction, target: {apiVersion: v1, kind: Pod, name: web-0}}
  - name: a readiness hook fails with its message
    hook: readiness
    settings: {action: error}
    expect: {error: {message: no replica is available}}
