apiVersion: v2
name: guestbook
description: An ordinary Helm chart. It knows nothing about Barbless.
version: 1.0.0
