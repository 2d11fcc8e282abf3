apiVersion: v2
name: crash
version: 0.1.0
