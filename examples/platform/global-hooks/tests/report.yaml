cases:
  - name: the enabled modules are logged
    hook: report
    trigger: afterAll
    values:
      global: {enabledModules: [roles, teams]}
    expect:
      logs: ["roles,teams"]
