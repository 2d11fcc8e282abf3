apiVersion: v1
type: Application
name: banner
version: 0.1.0
stage: Experimental
descriptions:
  en: An application that needs a module and reads a global value.
requirements:
  modules:
    mandatory:
      - name: cluster-info
