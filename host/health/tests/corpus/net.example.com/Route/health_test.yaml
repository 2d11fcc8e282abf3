tests:
  - inputPath: testdata/attached.yaml
    healthStatus: {status: Healthy, message: ""}
  - inputPath: testdata/outdated-problem.yaml
    healthStatus: {status: Healthy, message: ""}
  - inputPath: testdata/unresolved.yaml
    healthStatus: {status: Degraded, message: "internal: no backend; public: no backend"}
