cases:
  - name: the greeting has the name from the settings
    hook: greet
    settings: {greetingName: Ada}
    expect:
      values:
        internal: {greeting: "Hello, Ada!"}
