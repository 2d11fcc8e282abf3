apiVersion: v1
type: Application
name: broken
version: 0.1.0
stage: Experimental
descriptions:
  en: A web server that crashes until it has a greeting, to try the debugging commands on.
