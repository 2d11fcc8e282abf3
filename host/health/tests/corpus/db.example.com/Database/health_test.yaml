tests:
  - inputPath: testdata/running.yaml
    healthStatus: {status: Healthy, message: "3 of 3 instances are ready"}
  - inputPath: testdata/failed.yaml
    healthStatus: {status: Degraded, message: "0 of 3 instances are ready"}
  - inputPath: testdata/outdated.yaml
    healthStatus: {status: Progressing, message: "not reconciled yet"}
  - inputPath: testdata/hibernating.yaml
    healthStatus: {status: Suspended, message: "hibernating"}
