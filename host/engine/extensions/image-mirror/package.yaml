type: Application
name: image-mirror
version: 1.0.0
descriptions:
  en: Rewrites the images of containers to a mirror.
