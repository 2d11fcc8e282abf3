cases:
  - name: base64
    hook: libraries
    settings: {action: base64}
    expect:
      values:
        internal:
          library: [Z3LDvMOfZQ==, grüße, 15000]
  - name: the test vectors of FIPS 180, RFC 1321 and RFC 4231
    hook: libraries
    settings: {action: hash}
    expect:
      values:
        internal:
          library:
            - ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad
            - kAFQmDzST7DWlj99KOF/cg==
            - 5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843
  - name: a hidden secret has no checksum
    hook: libraries
    settings: {action: hidden}
    expect: {error: {message: hidden from this script}}
  - name: versions
    hook: libraries
    settings: {action: semver}
    expect:
      values:
        internal:
          library: [[v1.9.4, 1.10.0-rc.1, 1.10.0], true, false]
  - name: an invalid version throws
    hook: libraries
    settings: {action: latest}
    expect: {error: {message: Invalid Version}}
  - name: quantities
    hook: libraries
    settings: {action: quantity}
    expect:
      values:
        internal:
          library: [1288490188800m, 1536Mi, 750m, 150m, 768Mi, 0, 1, 0.5]
  - name: YAML
    hook: libraries
    settings: {action: yaml}
    expect:
      values:
        internal:
          library: [[{a: {b: 1}, c: {b: 1}}, [2]], "\"on\": \"no\"\nid: 9223372036854775807\nmode: \"0644\"\n"]
  - name: an edit of YAML keeps the rest of the text
    hook: libraries
    settings: {action: edit}
    expect:
      values:
        internal:
          library: "# why\nmode: 0644\non: yes\nversion: 1.10\nid: 9223372036854775807\nlevel: \"off\" # note\nhosts:\n  - b: 2\n  - a: no\nratio: 0.5\n"
  - name: an edit does not spread through an alias
    hook: libraries
    settings: {action: anchor}
    expect: {error: {message: affects an anchor}}
  - name: invalid YAML
    hook: libraries
    settings: {action: invalid}
    expect: {error: {message: invalid YAML in line 2}}
