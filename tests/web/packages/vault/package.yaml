type: Application
name: vault
version: 0.1.0
