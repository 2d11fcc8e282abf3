apiVersion: v1
type: Application
name: greeter
version: 0.1.0
stage: Experimental
descriptions:
  en: The hook of examples/minimal, and a Pod that gets its greeting.
