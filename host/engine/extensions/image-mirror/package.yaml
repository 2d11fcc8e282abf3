type: Application
name: image-mirror
version: 1.0.0
descriptions:
  en: Rewrites the images of workloads and custom resources to a mirror.
