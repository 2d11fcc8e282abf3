# shellcheck shell=bash
# Functions that list what the program contains, for the SBOM and the license notices. Call them in the root of the checkout.

# These have the libraries of the JavaScript interpreter and of the web UI.
# shellcheck disable=SC2034 # for the caller
npm_projects=(host/languages/quickjs host/web)

# crate_trees TARGET: prints the tree of the program's crates, and then those of its parts, as DEPTH|NAME VERSION|LICENSE|URL|.
crate_trees() {
    # Unlike `cargo metadata`, this resolves the features as the build does.
    local tree=(cargo tree --quiet --locked --color never --prefix depth --format '|{p}|{l}|{r}|')
    local linked=("${tree[@]}" --edges "normal,no-proc-macro")
    "${linked[@]}" -p barbless --target "$1"
    # Luau is linked too, but its sources are in a build dependency.
    "${tree[@]}" -p luau0-src --depth 0 --target "$1"
    # These are embedded as WebAssembly.
    "${linked[@]}" --manifest-path host/languages/jq/Cargo.toml --target wasm32-unknown-unknown
    "${linked[@]}" --manifest-path host/languages/quickjs/Cargo.toml --target wasm32-unknown-unknown
}

# crate_manifests TARGET: prints the entry of `cargo metadata` for each crate that is not of this repository.
crate_manifests() {
    local metadata=(cargo metadata --quiet --locked --format-version 1 --filter-platform)
    local trees
    trees=$(crate_trees "$1" | cut -d '|' -f 2 | sort -u)
    {
        "${metadata[@]}" "$1"
        "${metadata[@]}" wasm32-unknown-unknown --manifest-path host/languages/jq/Cargo.toml
        "${metadata[@]}" wasm32-unknown-unknown --manifest-path host/languages/quickjs/Cargo.toml
    } | jq -cs --arg trees "$trees" '($trees | split("\n")) as $linked
        | [.[].packages[] | select(.source and ("\(.name) v\(.version)" | IN($linked[])))] | unique_by([.name, .version])[]'
}

# package_of LIBRARY: prints the Debian package of the library that the compiler links, or fails.
package_of() {
    dpkg-query --search "$(realpath "$(cc "-print-file-name=$1")")" | sed 's/: .*//' | grep .
}

# Whether GCC was installed apart from the distribution, so that no package describes its libraries.
has_separate_gcc() {
    [[ $1 == *-linux-* ]] && ! package_of libstdc++.a >/dev/null 2>&1
}

# system_libraries TARGET: prints the Debian packages whose code is linked, as PACKAGE|VERSION|SOURCE_PACKAGE|LICENSE.
system_libraries() {
    [[ $1 == *-linux-* ]] || return 0
    local library license package
    while read -r library license; do
        if [[ $license == *GCC-exception* ]] && has_separate_gcc "$1"; then continue; fi
        package=$(package_of "$library")
        dpkg-query --show --showformat "\${Package}|\${Version}|\${source:Package}|$license\n" "$package"
    done <<'END'
libc.a LGPL-2.1-or-later
libstdc++.a GPL-3.0-or-later WITH GCC-exception-3.1
libgcc_eh.a GPL-3.0-or-later WITH GCC-exception-3.1
END
}

# bundled_code TARGET: prints what else the program contains, as NAME|VERSION|LICENSE|URL.
bundled_code() {
    local manifests quickjs
    manifests=$(crate_manifests "$1")
    quickjs=$(dirname "$(jq -r 'select(.name == "rquickjs-sys").manifest_path' <<<"$manifests")")
    bundled() {
        [ -n "$2" ] || { echo "release: cannot find the version of $1" >&2 && return 1; }
        printf '%s|%s|%s|%s\n' "$@"
    }
    bundled rust-std "$(rustc -vV | sed -n 's/^release: //p')" "MIT OR Apache-2.0" https://github.com/rust-lang/rust
    bundled luau "$(jq -r 'select(.name == "luau0-src").version | "0." + sub(".*luau"; "")' <<<"$manifests")" \
        MIT https://github.com/luau-lang/luau
    bundled quickjs-ng "$(sed -n 's/^#define QJS_VERSION_\(MAJOR\|MINOR\|PATCH\) //p' "$quickjs/quickjs/quickjs.h" | paste -sd .)" \
        MIT https://github.com/quickjs-ng/quickjs
    bundled wasi-libc "$(grep -om 1 'wasi-sdk-[0-9]*' "$quickjs/vendor/wasi-libc/NOTICE.md")" \
        "Apache-2.0 WITH LLVM-exception OR Apache-2.0 OR MIT" https://github.com/WebAssembly/wasi-libc
    bundled kubernetes-api-schemas "$(basename host/devcluster/data/kubernetes-*.json .json | cut -d - -f 2)" \
        Apache-2.0 https://github.com/kubernetes/kubernetes
    if has_separate_gcc "$1"; then
        bundled gcc-runtime "$(cc -dumpfullversion)" "GPL-3.0-or-later WITH GCC-exception-3.1" https://gcc.gnu.org/git/gcc.git
    fi
}
