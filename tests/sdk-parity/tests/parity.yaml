# `barbless test` runs these cases in the host, and the tests of guest-sdk run them in a Scenario.
cases:
  - name: a parameter has its default
    hook: probe
    trigger: {action: {name: probe, parameters: {step: none}}}
    expect:
      values: {internal: 2}
      outputs: {result: set}
      operations: []

  - name: settings have their defaults
    hook: probe
    trigger: {action: {name: probe, parameters: {step: settings}}}
    settings: {users: [{}]}
    expect:
      values: {internal: '{"storage":{"size":"1Gi"},"users":[{"role":"reader"}]}'}
      outputs: {result: set}
      operations: []

  - name: base values lack what the hook has set
    hook: probe
    trigger: {action: {name: probe, parameters: {step: base}}}
    expect:
      values: {internal: [null, 1Gi]}
      outputs: {result: set}
      operations: []

  - name: an object needs a name
    hook: probe
    trigger: {action: {name: probe, parameters: {step: nameless}}}
    expect:
      error: {code: HookBadOutput}
      values: {internal: null}
      outputs: {result: null}
      operations: []

  - name: an output needs a valid name
    hook: probe
    trigger: {action: {name: probe, parameters: {step: output name}}}
    expect:
      error: {code: StatusOutputInvalid}
      values: {internal: null}
      outputs: {result: null}
      operations: []

  - name: an output has a size limit
    hook: probe
    trigger: {action: {name: probe, parameters: {step: long output}}}
    expect:
      error: {code: StatusOutputInvalid}
      values: {internal: null}
      outputs: {result: null}
      operations: []

  - name: a failure applies only the marked operations
    hook: probe
    trigger: {action: {name: probe, parameters: {step: fail}}}
    expect:
      error: {code: Broken}
      values: {internal: null}
      outputs: {result: null}
      operations: [{operation: create, object: {metadata: {name: report}}}]

  - name: a wait applies operations and no values
    hook: probe
    trigger: {action: {name: probe, parameters: {step: job}}}
    expect:
      error: {code: HookNotYet}
      values: {internal: null}
      outputs: {result: null}
      operations: [{operation: create-if-not-exists, object: {metadata: {name: work-test}}}]

  - name: a running Job is not created again
    hook: probe
    trigger: {action: {name: probe, parameters: {step: job}}}
    cluster: [{apiVersion: batch/v1, kind: Job, metadata: {name: work-test}, status: {conditions: []}}]
    expect:
      error: {code: HookNotYet}
      values: {internal: null}
      outputs: {result: null}
      operations: []

  - name: a complete Job ends the wait
    hook: probe
    trigger: {action: {name: probe, parameters: {step: job}}}
    cluster: [{apiVersion: batch/v1, kind: Job, metadata: {name: work-test}, status: {conditions: [{type: Complete, status: "True"}]}}]
    expect:
      values: {internal: 2}
      outputs: {result: set}
      operations: []

  - name: a failed Job fails the run
    hook: probe
    trigger: {action: {name: probe, parameters: {step: job}}}
    cluster: [{apiVersion: batch/v1, kind: Job, metadata: {name: work-test}, status: {conditions: [{type: Failed, status: "True"}]}}]
    expect:
      error: {code: JobFailed}
      values: {internal: null}
      outputs: {result: null}
      operations: []
