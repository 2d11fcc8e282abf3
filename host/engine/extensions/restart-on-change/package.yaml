type: Application
name: restart-on-change
version: 1.0.0
descriptions:
  en: Restarts workloads when a Secret or ConfigMap that they use changes.
