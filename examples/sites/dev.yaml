# The kind exists only after the installation.
change:
  objects:
    - {apiVersion: example.com/v1, kind: Site, metadata: {name: blog}, spec: {title: Blog, port: 80}}
