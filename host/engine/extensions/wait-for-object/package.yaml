type: Application
name: wait-for-object
version: 1.0.0
descriptions:
  en: Delays an installation or upgrade until objects exist or have a condition.
