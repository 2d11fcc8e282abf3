# shellcheck shell=bash
# Functions that write reproducible archives. They need GNU tar, and take the time from SOURCE_DATE_EPOCH (default: 0).

# Options for tar that leave out the order, times, owners and umask of this machine.
reproducible=(--format=ustar --sort=name "--mtime=@${SOURCE_DATE_EPOCH:-0}" --numeric-owner --owner=0 --group=0 "--mode=u=rwX,go=rX,a-s")

# pack FOLDER NAME...: prints a tar archive of these entries of the folder.
pack() { tar -c -f - "${reproducible[@]}" -C "$@"; }

# oci_archive REPOSITORY:TAG ARCH CONFIG LAYER LEVEL: prints an image of one layer, which is a tar file. CONFIG is the JSON
# object `config` of the image, and LEVEL is from 0 to 9.
# https://github.com/opencontainers/image-spec/blob/v1.1.0/image-layout.md
oci_archive() (
    set -euo pipefail
    shopt -s inherit_errexit
    local name=$1 architecture=$2 settings=$3 tar=$4 gzip_level=$(($5 > 0 ? $5 : 1))
    layout=$(mktemp -d)
    trap 'rm -rf "$layout"' EXIT
    mkdir -p "$layout/blobs/sha256"
    digest() { sha256sum <"$1" | cut -d ' ' -f 1; }
    # blob TYPE: stores standard input, and prints its descriptor.
    blob() {
        local hash
        cat >"$layout/blob"
        hash=$(digest "$layout/blob")
        jq -nc --arg type "application/vnd.oci.image.$1" --arg hash "$hash" --argjson size "$(wc -c <"$layout/blob")" \
            '{mediaType: $type, digest: "sha256:\($hash)", $size}'
        mv "$layout/blob" "$layout/blobs/sha256/$hash"
    }

    layer=$(gzip -n "-$gzip_level" <"$tar" | blob layer.v1.tar+gzip)
    config=$(jq -nc --arg architecture "$architecture" --argjson config "$settings" --arg hash "$(digest "$tar")" \
        --argjson time "${SOURCE_DATE_EPOCH:-0}" '($time | todate) as $created | {$created, $architecture, os: "linux", $config,
            rootfs: {type: "layers", diff_ids: ["sha256:\($hash)"]}, history: [{$created}]}' | blob config.v1+json)
    manifest=$(jq -nc --argjson config "$config" --argjson layer "$layer" \
        '{schemaVersion: 2, mediaType: "application/vnd.oci.image.manifest.v1+json", $config, layers: [$layer]}' |
        blob manifest.v1+json)
    jq -nc --argjson manifest "$manifest" --arg name "$name" --arg architecture "$architecture" \
        '{schemaVersion: 2, mediaType: "application/vnd.oci.image.index.v1+json", manifests: [$manifest + {
            platform: {$architecture, os: "linux"},
            annotations: {"io.containerd.image.name": $name, "org.opencontainers.image.ref.name": ($name | sub(".*:"; ""))}
        }]}' >"$layout/index.json"
    echo '{"imageLayoutVersion":"1.0.0"}' >"$layout/oci-layout"
    # `docker load` reads this file instead of the index.
    jq -nc --argjson config "$config" --argjson layer "$layer" --arg name "$name" \
        'def file: "blobs/" + (.digest | sub(":"; "/")); [{Config: ($config | file), RepoTags: [$name], Layers: [$layer | file]}]' \
        >"$layout/manifest.json"
    pack "$layout" oci-layout index.json manifest.json blobs
)
