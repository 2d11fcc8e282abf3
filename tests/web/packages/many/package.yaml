type: Application
name: many
version: 0.1.0
