# `run` adds the image, the memory limit and the volumes.
modules: {enabled: true, createNamespace: false}
config:
  grants: [{modules: [teams], asRequested: true}, {packages: [greeter], attachments: Allowed}]
  # These, the webhook's timeout and the Lease's duration allow for an emulated node on a busy machine.
  limits: {compilerCpuTime: 10m, compilerWallTime: 10m}
webhook: {timeoutSeconds: 30}
rbac:
  workloads:
    extraRules: [{apiGroups: [example.com], resources: [teams], verbs: [get, list, watch]}]
extraArgs: [--packages=/packages, --lease-duration=60s]
extraVolumeMounts: [{name: packages, mountPath: /packages, readOnly: true}]
