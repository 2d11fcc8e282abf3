# Runs the steps of .ci/run that a pull request selects. Runs all steps every night, and for the release workflow.
name: CI

on:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_call:

permissions:
  contents: read

# A push to a pull request cancels the run of its previous commit.
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    # .ci/run expects Debian, and root for apt-get and chroot.
    container: rust:1.100-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The first parent of the merge commit of a pull request is its base.
          fetch-depth: 2
      - uses: actions/setup-go@v6
        with:
          go-version-file: tests/envtest/go.mod
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Prepare the container
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run ${{ github.event_name == 'pull_request' && '--base HEAD^' || '--all' }}
        env:
          BARBLESS_FETCH_ADVISORIES: "true"
