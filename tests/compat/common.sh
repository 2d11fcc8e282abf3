# shellcheck shell=bash
# What the recording scripts share: a working folder, polling, and the format of the archives.
work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; wait; rm -rf "$work"' EXIT
cd "$work" || exit

retry() {
    for _ in {1..120}; do
        "$@" 2>/dev/null && return
        sleep 0.5
    done
    "$@"
}

# stop PID: ends a server in good order.
stop() {
    kill -INT "$1"
    wait "$1" || [ $? = 130 ]
}

# pack FILE: writes the folder `state` as an archive.
pack() {
    tar -C state --sort=name --owner=0 --group=0 --numeric-owner -c . | gzip -9n >"$1"
}
