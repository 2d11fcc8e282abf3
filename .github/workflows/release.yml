# Publishes a release when a tag such as v0.2.0 is pushed. Only the last job has write permissions. It starts after
# the tests and the Linux builds have passed, and runs no code from the repository.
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
  version:
    name: Check the versions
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
      - name: Check that the tag matches the versions of the chart, the crates and the npm package
        env:
          VERSION: ${{ steps.names.outputs.version }}
        run: |
          # The script compares the versions with each other, and names the file after them.
          deploy/release/build dist chart
          [ -f "dist/barbless-$VERSION.tgz" ] || { echo "::error::the tag is $GITHUB_REF_NAME, but the chart is" dist/*.tgz; exit 1; }

  test:
    needs: version
    uses: ./.github/workflows/ci.yml

  linux:
    needs: [version, test]
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      IMAGE: ${{ needs.version.outputs.registry }}/barbless
      VERSION: ${{ needs.version.outputs.version }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # In the image of the Dockerfile's build stage, so that both link the same libraries.
      - name: Build the binary, its SBOM and the image
        run: |
          docker run --rm --volume "$PWD:/src" --workdir /src \
            --env "BARBLESS_COMMIT=$GITHUB_SHA" --env "SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)" \
            "$(sed -n 's/^FROM \(.*\) AS build$/\1/p' Dockerfile)" \
            sh -ec 'apt-get update -qq; apt-get install -y -qq jq; exec deploy/release/build "$@"' sh \
            --image-repository "$IMAGE" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" \
            --label "org.opencontainers.image.version=$VERSION" \
            dist binary sbom image
      - name: Run the image and the binary
        run: |
          docker load --input dist/*.oci.tar
          docker run --rm --pull never "$IMAGE:$VERSION" --version
          deploy/release/install.sh --dir "$RUNNER_TEMP/bin" dist
          docker run --rm --volume "$RUNNER_TEMP/bin:/mnt" alpine /mnt/barbless --version
      - uses: actions/upload-artifact@v4
        with:
          name: platform-${{ matrix.runner }}
          path: dist/barbless-*
          if-no-files-found: error

  macos:
    needs: test
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build the binary and its SBOM
        run: |
          rustup toolchain install
          # The scripts use options of the GNU tools.
          gnu=(coreutils findutils gnu-sed gnu-tar grep)
          brew install bash jq xz "${gnu[@]}"
          brew=$(brew --prefix)
          PATH=$brew/bin:$PATH
          for formula in "${gnu[@]}"; do PATH=$brew/opt/$formula/libexec/gnubin:$PATH; done
          deploy/release/build dist binary sbom
      - name: Run the binary
        run: deploy/release/install.sh --dir "$RUNNER_TEMP/bin" dist
      - uses: actions/upload-artifact@v4
        with:
          name: platform-macos
          path: dist/barbless-*
          if-no-files-found: error

  files:
    name: Add the chart, the SDKs, install.sh and the checksums
    needs: [version, linux, macos]
    # If the macOS job fails, the release has only the files for Linux.
    if: ${{ !cancelled() && needs.linux.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    env:
      IMAGE: ${{ needs.version.outputs.registry }}/barbless
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          pattern: platform-*
          merge-multiple: true
          path: dist
      - run: |
          rustup toolchain install
          deploy/release/build --image-repository "$IMAGE" dist chart sdk installer
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: dist/*
          if-no-files-found: error

  publish:
    needs: [version, files]
    # By default, the failure of any earlier job would skip this one.
    if: ${{ !cancelled() && needs.files.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write # create the release
      packages: write # push the image and the chart
      id-token: write # get a signing certificate
      attestations: write # store the attestation
    env:
      GH_TOKEN: ${{ github.token }}
      REGISTRY: ${{ needs.version.outputs.registry }}
      VERSION: ${{ needs.version.outputs.version }}
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - run: sha256sum --check --strict SHA256SUMS
      # Before anything is public, so that a failure leaves no release without an attestation.
      - name: Attest the files
        uses: actions/attest-build-provenance@v3
        with:
          subject-path: |
            barbless-*
            install.sh
            SHA256SUMS
      - name: Push the image
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          image="$REGISTRY/barbless:$VERSION"
          for arch in amd64 arm64; do
            skopeo copy "oci-archive:barbless-$VERSION-linux-$arch.oci.tar" "docker://$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Push the chart
        run: |
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm push "barbless-$VERSION.tgz" "oci://$REGISTRY/charts"
      - name: Create the release
        run: |
          prerelease=false
          if [[ $VERSION == *-* ]]; then prerelease=true; fi
          gh release create "$GITHUB_REF_NAME" barbless-* install.sh SHA256SUMS \
            --repo "$GITHUB_REPOSITORY" --verify-tag --prerelease="$prerelease" --title "Barbless $VERSION" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
