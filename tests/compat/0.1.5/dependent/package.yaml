apiVersion: v1
type: Application
name: dependent
version: 1.0.0
stage: Experimental
descriptions:
  en: Is suspended when the recording ends, and must resume with its password.
releaseName: instance
requirements:
  modules:
    mandatory: [{name: cert-manager}]
