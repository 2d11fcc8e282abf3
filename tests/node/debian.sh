# shellcheck shell=bash
# Makes file systems of Debian's packages, without installing them or running their scripts.

# with_dependencies PACKAGE...: prints these packages and all that they need. With an empty status, apt lists every dependency.
with_dependencies() {
    apt-get -s -o Dir::State::status=/dev/null -o Dir::Cache::pkgcache= --no-install-recommends install "$@" |
        awk '$1 == "Inst" {print $2}'
}

# unpack FOLDER PACKAGE...
unpack() {
    local debs=${XDG_CACHE_HOME:-$HOME/.cache}/barbless/node folder file
    mkdir -p "$debs"
    for folder in bin sbin lib lib64; do
        mkdir -p "$1/usr/$folder"
        ln -s "usr/$folder" "$1/$folder"
    done
    (cd "$debs" && apt-get download -qq -o APT::Sandbox::User="$(id -un)" "${@:2}")
    (cd "$1" && apt-get download --print-uris "${@:2}") | while read -r _ file _; do
        dpkg-deb --fsys-tarfile "$debs/$file" | tar -x --keep-directory-symlink --exclude=./usr/share/{doc,locale,man} -C "$1"
    done
}
