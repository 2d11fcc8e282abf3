type: Application
name: values-from-object
version: 1.0.0
descriptions:
  en: Sets values of the chart from fields of objects in the cluster.
