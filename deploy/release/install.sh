#!/bin/sh
# Installs the barbless command from the files of a release. Any failure leaves an existing installation as it was.
#
# The checksum comes from the same place as the archive. It detects a damaged download, not a dishonest server.
set -eu

usage() {
    echo "usage: install.sh [--dir FOLDER] BASE_URL"
    echo
    echo "  BASE_URL       The URL or local folder that has SHA256SUMS and the archives of a release"
    echo "  --dir FOLDER   Where to put barbless. Default: ~/.local/bin"
}
say() { printf 'install.sh: %s\n' "$*" >&2; }
fail() { say "$*" && exit 1; }
misuse() { say "$*" && usage >&2 && exit 2; }
have() { command -v "$1" >/dev/null 2>&1; }
need() { have "$1" || fail "$1 is missing: install it and try again"; }

# Sets base and dir.
parse_arguments() {
    base='' dir=${HOME:+$HOME/.local/bin}
    while [ $# -gt 0 ]; do
        case $1 in
        -h | --help) usage && exit ;;
        --dir)
            [ -n "${2:-}" ] || misuse "--dir needs a folder"
            dir=$2
            shift
            ;;
        -*) misuse "unknown option $1" ;;
        *)
            [ -z "$base" ] || misuse "unexpected argument $1"
            base=${1%/}
            ;;
        esac
        shift
    done
    [ -n "$base" ] || misuse "BASE_URL is missing"
    [ -n "$dir" ] || misuse "HOME is not set, so --dir is required"
    case $dir in /*) ;; *) dir=$PWD/$dir ;; esac
}

# Sets target.
detect_platform() {
    need uname
    case "$(uname -s) $(uname -m)" in
    "Linux x86_64") target=x86_64-unknown-linux-gnu ;;
    "Linux aarch64" | "Linux arm64") target=aarch64-unknown-linux-gnu ;;
    "Darwin arm64") target=aarch64-apple-darwin ;;
    *) fail "unsupported platform: $(uname -s) on $(uname -m). Releases are for Linux on x86_64 and arm64, and macOS on arm64" ;;
    esac
}

# Sets fetch to the function that reads from the base.
check_tools() {
    for tool in cat chmod mkdir mktemp mv rm tar; do need $tool; done
    # The tar of macOS has xz built in.
    [ "$target" = aarch64-apple-darwin ] || have xz || fail "xz is missing: install the package xz-utils or xz, and try again"
    have sha256sum || have shasum || fail "sha256sum or shasum is missing: install one and try again"
    case $base in
    http://* | https://*)
        if have curl; then
            fetch=with_curl
        elif have wget; then
            fetch=with_wget
        else
            fail "curl or wget is missing: install one and try again"
        fi
        ;;
    *)
        base=${base#file://}
        [ -d "$base" ] || fail "$base is neither an http or https URL nor a folder"
        fetch=from_folder
        ;;
    esac
}

# These three take a source and the file to write.
with_curl() {
    # A redirect must not lead from https to http.
    status=$(curl --fail --silent --show-error --location --globoff --proto-redir "=https,${1%%:*}" --connect-timeout 30 \
        --speed-limit 1 --speed-time 60 --write-out '%{http_code}' --output "$2" "$1") || case $? in
    18) fail "cannot download $1: the download is truncated" ;;
    22) fail "cannot download $1: HTTP status $status" ;;
    *) fail "cannot download $1" ;;
    esac
}
with_wget() {
    case $(wget --help 2>&1) in
    # The timeout is an optional feature of BusyBox.
    *BusyBox*"-T SEC"*) options='-q -T 60' ;;
    *BusyBox*) options=-q ;;
    *) options='--no-verbose --tries=1 --timeout=60' ;;
    esac
    # shellcheck disable=SC2086 # one argument for each word
    wget $options -O "$2" "$1" 2>"$work/wget.log" || {
        status=$?
        cat "$work/wget.log" >&2
        [ $status != 4 ] || fail "cannot download $1: the connection failed, or the download is truncated"
        fail "cannot download $1"
    }
}
from_folder() { cat -- "$1" >"$2" || fail "cannot read $1"; }

# Sets archive and expected, its checksum.
find_archive() {
    archive=''
    while read -r sum name || [ -n "$sum" ]; do
        case $name in
        barbless-*-"$target".tar.xz)
            [ -z "$archive" ] || fail "$base/SHA256SUMS lists more than one archive for $target"
            archive=$name expected=$sum
            ;;
        esac
    done <"$work/SHA256SUMS"
    [ -n "$archive" ] || fail "$base/SHA256SUMS lists no archive for $target"
}

sha256() { if have sha256sum; then sha256sum; else shasum -a 256; fi; }

# unpack ARCHIVE FOLDER. The tar of BusyBox has a decoder of its own, which lacks the archive's filter for x86.
unpack() {
    if have xz; then
        xz -dc <"$1" >"$1.tar" && tar -xmof "$1.tar" -C "$2" barbless
    else
        tar -xJmof "$1" -C "$2" barbless
    fi
}

main() {
    parse_arguments "$@"
    detect_platform
    check_tools
    [ ! -d "$dir/barbless" ] || fail "$dir/barbless is a folder"

    work='' staging=''
    trap 'rm -rf ${work:+"$work"} ${staging:+"$staging"}' EXIT
    trap 'exit 1' HUP INT TERM
    work=$(mktemp -d) || fail "cannot create a temporary folder"

    $fetch "$base/SHA256SUMS" "$work/SHA256SUMS"
    find_archive
    say "fetching $base/$archive"
    $fetch "$base/$archive" "$work/archive"
    actual=$(sha256 <"$work/archive")
    actual=${actual%% *}
    [ "$actual" = "$expected" ] ||
        fail "wrong checksum: $archive is damaged or truncated. Its SHA-256 is $actual, but SHA256SUMS has $expected"

    # In the same file system, so that one rename replaces the program, even while it runs.
    { mkdir -p "$dir" && staging=$(mktemp -d "$dir/.barbless.XXXXXX"); } || fail "cannot write to $dir: choose a folder with --dir"
    unpack "$work/archive" "$staging" || fail "cannot unpack $archive into $dir"
    chmod 755 "$staging/barbless"
    version=$("$staging/barbless" --version </dev/null) ||
        fail "the program does not run on this machine. If $dir is mounted with noexec, choose another folder with --dir"
    mv -f "$staging/barbless" "$dir/barbless" || fail "cannot replace $dir/barbless"

    say "installed $version as $dir/barbless"
    case :$PATH: in
    *:"${dir%/}":* | *:"${dir%/}"/:*) ;;
    *) say "to use it, run: export PATH=\"$dir:\$PATH\"" ;;
    esac
}

# The braces keep a truncated copy of this script from doing anything.
{ main "$@"; }
