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
    expect:
      error: {code: HookNotYet, message: before-7}
      operations:
        - operation: create-if-not-exists
          object: {kind: Job}

  - name: an upgrade continues when its Job has succeeded
    hook: backup
    trigger: beforeApply
    plan: {action: Upgrade, revision: 2}
    snapshots:
      jobs:
        objects:
          - apiVersion: batch/v1
            kind: Job
            metadata: {name: d8a-backup-before-2, labels: {packages.deckhouse.io/instance: backup}}
            status: {succeeded: 1}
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
