tests:
  - inputPath: testdata/new.yaml
    healthStatus: {status: Progressing, message: "Bucket is being provisioned"}
  - inputPath: testdata/ready.yaml
    healthStatus: {status: Healthy, message: "available"}
  - inputPath: testdata/denied.yaml
    healthStatus: {status: Degraded, message: "Denied: no access"}
