apiVersion: v2
name: store
version: 0.1.0
description: A StatefulSet with a volume and a generated password.
