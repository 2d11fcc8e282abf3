apiVersion: v1
type: @TYPE@
name: @NAME@
version: @VERSION@
@RELEASE_NAME@descriptions:
  en: Describe @NAME@ here.
# Helm hooks, such as a migration, run only for a request, and one that has failed waits for `barbless retry`.
release:
  helmHooks: OnRequest
  helmHookRetries: 0
# What hooks and templates may do in the cluster. `barbless permissions --write` adds what is missing.
permissions: []
