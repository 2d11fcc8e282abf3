cases:
  - name: brackets and quotes in the strings of skipped values
    hook: conformance
    settings: {action: decode}
    snapshots:
      inputs:
        projections:
          - name: a
            projection: {ignored: [{"]": '"}\'}, [], {}], raw: {a: ['\"]']}, skipped: {}, word: last}
    expect:
      values: {internal: {words: ['{"a":["\\\"]"]}', last]}}
