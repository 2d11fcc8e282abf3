# tests/it/languages/credentials.rs has the cases in which one run needs the result of another.
cases:
  - name: a hash of the password is kept
    hook: conformance
    settings: {action: password}
    values: {internal: {password: correct horse, hash: $2b$04$abcdefghijklmnopqrstuujydOTSfIH/d5oUHpsygqV5X9xJLQc6e}}
    expect:
      values: {internal: {matched: true, hash: $2b$04$abcdefghijklmnopqrstuujydOTSfIH/d5oUHpsygqV5X9xJLQc6e}}
  - name: a hash of another password does not match
    hook: conformance
    settings: {action: password}
    values: {internal: {password: wrong horse, hash: $2b$04$abcdefghijklmnopqrstuujydOTSfIH/d5oUHpsygqV5X9xJLQc6e}}
    expect: {values: {internal: {matched: false}}}
  - name: text that is not a hash is an error
    hook: conformance
    settings: {action: password}
    values: {internal: {password: correct horse, hash: plain}}
    expect: {error: {message: bcrypt}}
  - name: an invalid DNS name is an error
    hook: conformance
    settings: {action: certificates}
    values: {internal: {dnsName: not a name}}
    expect: {error: {message: not a name}}
