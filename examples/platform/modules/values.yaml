# In every bundle.
priorityClassesEnabled: true
clusterInfoEnabled: true
