apiVersion: v2
name: web
version: 1.0.0
description: A bare chart that is installed with attachments, with and without an operator.
