cases:
  - name: a label on a system namespace gives a team nothing
    hook: shares
    snapshots:
      teams:
        objects:
          - {apiVersion: example.com/v1, kind: Team, metadata: {name: web}, spec: {pods: 20}}
      namespaces:
        objects:
          - {apiVersion: v1, kind: Namespace, metadata: {name: team-web, labels: {example.com/team: web}}, status: {phase: Active}}
          - {apiVersion: v1, kind: Namespace, metadata: {name: kube-system, labels: {example.com/team: web}}, status: {phase: Active}}
    expect:
      values:
        internal:
          shares: [{namespace: team-web, team: web, pods: 20}]

  - name: a Team above the limit is refused
    hook: limits
    trigger:
      validating:
        binding: limits.teams.example.com
        request: {operation: CREATE, object: {spec: {pods: 101}}}
    expect:
      answer: {allowed: false}
