config:
  grants: [{packages: [miniflux], asRequested: true}]
  # These, the webhook's timeout and the Lease's duration allow for an emulated node on a busy machine.
  limits: {compilerCpuTime: 20m, compilerWallTime: 20m}
webhook: {timeoutSeconds: 30}
extraArgs: [--packages=/packages, --lease-duration=60s, --restoration-interval=20s]
extraVolumes: [{name: packages, persistentVolumeClaim: {claimName: packages}}]
extraVolumeMounts: [{name: packages, mountPath: /packages, readOnly: true}]
