# A later installation must not take the Jobs of this one for its own.
orphanResources:
  - {kind: Job, version: batch/v1}
