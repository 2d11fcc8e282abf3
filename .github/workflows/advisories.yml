# Checks the locked dependencies against the RustSec database every day. It builds nothing, so no failing test can hide the result.
name: Advisories

on:
  schedule:
    - cron: "43 5 * * *"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        manifest: [Cargo.toml, host/languages/jq/Cargo.toml, host/languages/quickjs/Cargo.toml]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Check the advisories
        env:
          MANIFEST: ${{ matrix.manifest }}
        run: |
          rustup toolchain install
          PATH=$PATH:$(tests/tools cargo-deny)
          cargo-deny --locked --manifest-path "$MANIFEST" check --config deny.toml advisories
