apiVersion: v2
name: barbless
description: An operator that installs Kubernetes packages and runs their hooks in a WebAssembly sandbox.
type: application
version: 0.2.0
appVersion: 0.2.0
# ValidatingAdmissionPolicy, match conditions of webhooks, and the sleep action of preStop.
kubeVersion: ">=1.30.0-0"
