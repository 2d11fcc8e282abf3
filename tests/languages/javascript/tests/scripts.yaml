cases:
  - name: TypeScript imports other files
    hook: typed
    expect: {values: {internal: {region: north}}}
  - name: the log has the whole stack trace
    hook: typed
    settings: {action: crash}
    expect:
      error: {message: "hooks/lib/zones.ts:5: RangeError: no zone moon"}
      logs: ["no zone moon", "at regionOf (hooks/lib/zones.ts:5)", "at run (hooks/typed.ts:16)"]
  - name: events
    hook: events
    trigger: {events: [{binding: inputs, event: Added, namespace: default, name: a}]}
    snapshots: {inputs: {objects: [{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {word: one}}]}}
    expect: {values: {internal: {events: [{binding: inputs, type: Added, object: one}]}}}
  - name: URL
    hook: web
    settings: {action: url}
    expect:
      values:
        internal:
          result:
            - "https://user@example.com/a/b%20c?x=1&y=%C3%A9+z#top"
            - https://example.com
            - é z
            - "https://user@example.com:8443/a/b%20c?x=a%26b&y=%C3%A9+z#top"
            - false
  - name: text
    hook: web
    settings: {action: text}
    expect: {values: {internal: {result: [c3a9e282acefbfbd, é, €, aGk=, true]}}}
  - name: digests and random bytes
    hook: web
    settings: {action: digest}
    expect: {values: {internal: {result: [ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad, 256]}}}
  - name: structuredClone
    hook: web
    settings: {action: clone}
    expect: {values: {internal: {result: [true, 5, [1]]}}}
  - name: timers fire in order without waiting
    hook: web
    settings: {action: timers}
    expect: {values: {internal: {result: [[microtask, tick, tick, late, tick], 3600035, 3600035, true]}}}
  - name: fetch follows a redirect
    hook: web
    settings: {action: fetch}
    http:
      - {method: POST, url: "https://api.example.com/old", status: 303, headers: {location: /new}}
      - {method: GET, url: "https://api.example.com/new", headers: {x-kind: new}, body: '{"a": 1}'}
    expect: {values: {internal: {result: [200, "https://api.example.com/new", new, {a: 1}]}}}
  - name: fetch needs the host in the manifest
    hook: web
    settings: {action: denied}
    expect: {error: {message: does not request other.example.com}}
  - name: an unhandled rejection fails the run
    hook: web
    settings: {action: rejection}
    expect: {error: {message: "hooks/web.js:44: Error: nobody awaits this"}}
  - name: a rejection can be handled later
    hook: web
    settings: {action: handled}
    expect: {values: {internal: {result: caught}}}
  - name: a promise that is never settled fails the run
    hook: web
    settings: {action: pending}
    expect: {error: {message: never settled}}
  - name: endless recursion has a location
    hook: web
    settings: {action: recursion}
    expect: {error: {message: "hooks/web.js:53: RangeError"}}
