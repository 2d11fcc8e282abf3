tests:
  - inputPath: testdata/running.yaml
    healthStatus: {status: Progressing, message: "running"}
  - inputPath: testdata/quick.yaml
    healthStatus: {status: Healthy, message: "took 21 minutes"}
  - inputPath: testdata/leap-day.yaml
    healthStatus: {status: Degraded, message: "took 1460 minutes"}
