cases:
  - name: an installation has nothing to back up
    hook: backup
    trigger: beforeApply
    expect:
      operations: []

  - name: a rollback waits for a backup
    hook: backup
    trigger: beforeApply
    plan: {action: Rollback, revision: 7}
    task: {id: 7c1d}
    expect:
      error: {code: HookNotYet, message: before-7c1d}
      operations:
        - operation: create-if-not-exists
          object: {kind: Job}

  - name: an upgrade continues when its Job has succeeded
    hook: backup
    trigger: beforeApply
    plan: {action: Upgrade, revision: 2}
    cluster:
      - apiVersion: batch/v1
        kind: Job
        metadata: {name: backup-before-test}
        status: {conditions: [{type: Complete, status: "True"}]}
    expect:
      operations: []

  - name: the action has a default label
    hook: backup
    trigger: {action: {name: backup, id: abc}}
    expect:
      error: {code: HookNotYet, message: manual-abc}

  - name: the schedule comes from the settings
    hook: scheduled
    settings: {schedule: "0 3 * * *"}
    trigger: {schedule: regular}
    expect:
      error: {code: HookNotYet}
      operations:
        - operation: create-if-not-exists
          object: {kind: Job}

  - name: a failure is reported
    hook: report
    failure: {revision: 3, reason: ImmutableField, message: the selector has changed}
    expect:
      operations:
        - operation: create-if-not-exists
          object:
            data: {reason: ImmutableField, message: the selector has changed}
