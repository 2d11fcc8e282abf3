apiVersion: v1
type: @TYPE@
name: @NAME@
version: @VERSION@
@RELEASE_NAME@descriptions:
  en: Describe @NAME@ here.
# What hooks and templates may do in the cluster. `barbless permissions --write` adds what is missing.
permissions: []
