cases:
  - name: glob, os.walk and tempfile
    hook: process
    settings: {action: files}
    expect:
      values:
        internal:
          result: {glob: [lib/objects.py], path: [conformance.yaml], walk: [[objects.py]], temporary: [one, false]}
  - name: asyncio, PyYAML, and PBKDF2 with a vector of RFC 6070
    hook: process
    settings: {action: library}
    expect:
      values:
        internal:
          result: {asyncio: [slept, "1"], yaml: {a: [1]}, pbkdf2: ea6c014dc72d6f8ccd1ed92ace1d41f0d8de8957}
  - name: a patch file that is opened with r+ and never closed
    hook: process
    settings: {action: outputs}
    expect: {operations: [{operation: create, object: {metadata: {name: a}}}]}
  - name: the log has the whole stack trace
    hook: process
    settings: {action: crash}
    expect:
      error: {message: "hooks/lib/objects.py:6: KeyError"}
      logs: ["return first_word({})"]
