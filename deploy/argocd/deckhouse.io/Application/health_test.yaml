tests:
  - inputPath: testdata/new.yaml
    healthStatus: {status: Progressing, message: "Waiting for the operator to observe this generation"}
  - inputPath: testdata/outdated.yaml
    healthStatus: {status: Progressing, message: "Waiting for the operator to observe this generation"}
  - inputPath: testdata/installing.yaml
    healthStatus: {status: Progressing, message: "applying the objects"}
  - inputPath: testdata/ready.yaml
    healthStatus: {status: Healthy, message: ""}
  - inputPath: testdata/invalid-settings.yaml
    healthStatus: {status: Degraded, message: "replicas must be a number (fix spec.settings)"}
  - inputPath: testdata/awaiting-approval.yaml
    healthStatus: {status: Suspended, message: "the request is not approved"}
  - inputPath: testdata/awaiting-deletion-approval.yaml
    healthStatus: {status: Suspended, message: "a PersistentVolumeClaim would be deleted"}
