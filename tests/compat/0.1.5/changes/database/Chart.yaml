apiVersion: v2
name: database
version: 1.0.0
description: A chart whose releases are recorded in the middle of changes.
