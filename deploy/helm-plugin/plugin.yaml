# The post-renderer plugin for Helm 4. It runs the program `barbless` from PATH.
apiVersion: v1
type: postrenderer/v1
name: barbless
version: 0.2.0
runtime: subprocess
runtimeConfig:
  platformCommand:
    - command: sh
      args: ["${HELM_PLUGIN_DIR}/run"]
