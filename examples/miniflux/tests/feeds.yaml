cases:
  - name: feeds of all labelled ConfigMaps are collected and sorted
    hook: feeds
    trigger:
      events:
        - {binding: feeds, event: Added, namespace: default, name: science}
    snapshots:
      feeds:
        objects:
          - apiVersion: v1
            kind: ConfigMap
            metadata:
              name: science
              labels:
                miniflux.example.com/feeds: "true"
            data:
              planets: https://planets.example.com/feed.xml
              notes: ask Ada for more
          - apiVersion: v1
            kind: ConfigMap
            metadata:
              name: cooking
              labels:
                miniflux.example.com/feeds: "true"
            data:
              soups: " https://soups.example.com/rss "
    expect:
      operations: []
      values:
        internal:
          feeds:
            - {source: cooking, title: soups, url: "https://soups.example.com/rss"}
            - {source: science, title: planets, url: "https://planets.example.com/feed.xml"}
      logs:
        - "skipped: the value is not an HTTP URL config_map=science key=notes"
        - changed=science
      metrics:
        - {name: feeds, value: 2}

  - name: the list goes when the last ConfigMap has gone
    hook: feeds
    trigger:
      events:
        - {binding: feeds, event: Deleted, namespace: default, name: science}
    values:
      internal:
        feeds:
          - {source: science, title: planets, url: "https://planets.example.com/feed.xml"}
    expect:
      values:
        internal:
          feeds: []
