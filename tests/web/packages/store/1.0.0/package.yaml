type: Application
name: store
version: 1.0.0
