cases:
  - name: each library runs
    hook: libraries
    expect:
      values:
        internal:
          zod: [true, true, false]
          yaml: "- 1\n"
          lodash: {"1": [1.1, 1.3], "2": [2.2]}
          semver: 1.10.0
          # The example of FIPS 197, appendix C.1.
          forge: [69c4e0d86a7b0430d8cdb78070b4c55a, 16]
  - name: an error in a library has the line of its caller
    hook: libraries
    settings: {action: crash}
    expect:
      error: {message: "hooks/libraries/index.ts:9: "}
      logs: [expected number, "(hooks/libraries/index.ts:9)"]
