# shellcheck shell=bash
# What `run` and `empty-root` share: a working folder, servers and checks. The caller defines `say`.
fail() { say "FAILED: $*" && exit 1; }

work=$(mktemp -d)
servers=()
finish() {
    kill "${servers[@]}" 2>/dev/null || true
    wait
    rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT TERM
cd "$work" || exit
export HELM_CONFIG_HOME=$work/helm HELM_CACHE_HOME=$work/helm KUBECACHEDIR=$work/kube KUBECONFIG=$work/kubeconfig

# serve NAME COMMAND...: starts a server, and sets address to the first one in its output.
serve() {
    local deadline=$((SECONDS + 60))
    : >"$1.log"
    "${@:2}" >>"$1.log" 2>&1 &
    servers+=($!)
    until [[ $(<"$1.log") =~ 127\.0\.0\.1:[1-9][0-9]* ]]; do
        { kill -0 "${servers[-1]}" && [ $SECONDS -lt $deadline ]; } || fail "the $1 has not started: $(<"$1.log")"
        sleep 0.1
    done
    # shellcheck disable=SC2034 # for the caller
    address=${BASH_REMATCH[0]}
}
# equal WHAT EXPECTED ACTUAL
equal() { [ "$2" = "$3" ] || fail "$1: expected '$2', got '$3'"; }
# quietly COMMAND...
quietly() { "$@" >"$work/output" 2>&1 || fail "$*:"$'\n'"$(<"$work/output")"; }
# refused PATTERN COMMAND...: the command fails, and its output contains a match of the glob.
refused() {
    ! "${@:2}" >"$work/output" 2>&1 || fail "succeeded: ${*:2}"
    # shellcheck disable=SC2053 # a glob
    [[ $(<"$work/output") == *$1* ]] || fail "${*:2}: expected '$1', got:"$'\n'"$(<"$work/output")"
}
