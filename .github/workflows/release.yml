# Publishes a release when a tag such as v0.2.0 is pushed. Only the last job has write permissions. It starts after
# every test and build has passed, and runs no code from the repository.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+", "v[0-9]+.[0-9]+.[0-9]+-*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  chart:
    name: Check versions and package the chart
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      version: ${{ steps.names.outputs.version }}
      registry: ${{ steps.names.outputs.registry }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Derive the version and registry
        id: names
        run: |
          echo "version=${GITHUB_REF_NAME#v}" >>"$GITHUB_OUTPUT"
          # Image names must be lowercase.
          echo "registry=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" >>"$GITHUB_OUTPUT"
      - name: Check that the tag matches the Cargo and chart versions
        run: |
          check() {
            [ "v$2" = "$GITHUB_REF_NAME" ] || { echo "::error::$1 is '$2', but the tag is $GITHUB_REF_NAME"; exit 1; }
          }
          check "Cargo version" "$(cargo metadata --no-deps --format-version 1 |
            jq -r '.packages[] | select(.name == "barbless").version')"
          check "Chart version" "$(sed -n 's/^version: //p' deploy/chart/Chart.yaml)"
          check "Chart appVersion" "$(sed -n 's/^appVersion: //p' deploy/chart/Chart.yaml)"
      - name: Package the chart with the released image as its default
        env:
          IMAGE: ${{ steps.names.outputs.registry }}/barbless
          VERSION: ${{ steps.names.outputs.version }}
        run: |
          sed -i -e '/^  # Required. No image is published/d' \
            -e "s|^  repository: \"\"|  repository: $IMAGE|" deploy/chart/values.yaml
          helm package deploy/chart --destination dist
          helm template barbless dist/*.tgz --kube-version 1.34.0 | grep -F "image: \"$IMAGE:$VERSION\""
      - uses: actions/upload-artifact@v4
        with:
          name: chart
          path: dist/*.tgz
          if-no-files-found: error

  test:
    needs: chart
    runs-on: ubuntu-24.04
    # .ci/run expects Debian, and root for apt-get and chroot.
    container: rust:1.95-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: tests/envtest/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -qq
          apt-get install -y -qq python3-venv
      - run: .ci/run
        env:
          BARBLESS_FETCH_ADVISORIES: "true"

  linux:
    needs: test
    strategy:
      matrix:
        include:
          - {runner: ubuntu-24.04, arch: amd64, target: x86_64-unknown-linux-gnu}
          - {runner: ubuntu-24.04-arm, arch: arm64, target: aarch64-unknown-linux-gnu}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      ARCH: ${{ matrix.arch }}
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build the image
        run: |
          docker build --tag "barbless:$ARCH" --build-arg "BARBLESS_COMMIT=$GITHUB_SHA" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" \
            --label "org.opencontainers.image.version=${GITHUB_REF_NAME#v}" .
          docker run --rm "barbless:$ARCH" --version
          mkdir dist
          docker save --output "dist/image-$ARCH.tar" "barbless:$ARCH"
      # The image's binary needs only Debian 12's glibc, which is older than the runner's.
      - name: Archive the image's binary
        run: |
          docker cp "$(docker create "barbless:$ARCH"):/usr/local/bin/barbless" barbless
          ./barbless --version
          tar -czf "dist/barbless-$GITHUB_REF_NAME-$TARGET.tar.gz" barbless LICENSE
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.target }}
          path: dist/*
          if-no-files-found: error

  macos:
    needs: test
    runs-on: macos-15
    timeout-minutes: 120
    env:
      TARGET: aarch64-apple-darwin
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build and archive the binary
        run: |
          rustup toolchain install
          cargo build --release --locked -p barbless --target "$TARGET"
          strip -o barbless "target/$TARGET/release/barbless"
          ./barbless --version
          mkdir dist
          tar -czf "dist/barbless-$GITHUB_REF_NAME-$TARGET.tar.gz" barbless LICENSE
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ env.TARGET }}
          path: dist/*
          if-no-files-found: error

  publish:
    needs: [chart, linux, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write # create the release
      packages: write # push the image and the chart
    env:
      GH_TOKEN: ${{ github.token }}
      REGISTRY: ${{ needs.chart.outputs.registry }}
      VERSION: ${{ needs.chart.outputs.version }}
    steps:
      - uses: actions/download-artifact@v5
        with:
          merge-multiple: true
      - name: Push the image
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          image="$REGISTRY/barbless:$VERSION"
          for arch in amd64 arm64; do
            docker load --input "image-$arch.tar"
            docker tag "barbless:$arch" "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Push the chart
        run: |
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm push "barbless-$VERSION.tgz" "oci://$REGISTRY/charts"
      - name: Create the release
        run: |
          assets=(barbless-*.tar.gz "barbless-$VERSION.tgz")
          sha256sum "${assets[@]}" >SHA256SUMS
          prerelease=false
          if [[ $VERSION == *-* ]]; then prerelease=true; fi
          gh release create "$GITHUB_REF_NAME" "${assets[@]}" SHA256SUMS \
            --repo "$GITHUB_REPOSITORY" --verify-tag --prerelease="$prerelease" --title "Barbless $VERSION" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
