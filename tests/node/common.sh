# shellcheck shell=bash
# What `run` and `upgrade` share: their arguments, the namespaces, the cleanup and the checks.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$here/../..
say() { printf 'node: [%3ds] %s\n' "$SECONDS" "$*" >&2; }
fail() { say "FAILED: $*" && exit 1; }

if [[ ! ${1:-} =~ ^[^@]+:[^/:@]+$ ]]; then
    echo "usage: $0 REPOSITORY:TAG [HELM_FLAG...]" >&2
    exit 2
fi
image=$1
helm_flags=("${@:2}")
patience=${NODE_TIMEOUT:-600}
PATH=${KUBEBUILDER_ASSETS:+$KUBEBUILDER_ASSETS:}$PATH
for program in "${BARBLESS:=barbless}" kubectl helm jq; do
    command -v "$program" >/dev/null || fail "$program is missing"
done

system=barbless-node-test
modules=$system-modules
apps=$system-apps
module_webhook=validatingwebhookconfiguration.admissionregistration.k8s.io/teams.$system.barbless.dev

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# A copy, so that the cleanup reaches this cluster even if the current context changes meanwhile.
kubectl config view --minify --flatten >"$work/kubeconfig"
export KUBECONFIG=$work/kubeconfig BARBLESS_OPERATOR_NAMESPACE=$system
unset BARBLESS_OPERATOR_ADDRESS BARBLESS_OPERATOR_TOKEN_FILE "${!HELM_KUBE@}"

# Whatever the cleanup deletes must not exist now.
existing=$(kubectl get -o name customresourcedefinitions,namespaces,validatingwebhookconfigurations) ||
    fail "cannot read the cluster"
if taken=$(grep -E "[./]deckhouse\.io$|/teams\.example\.com$|[./]$system" <<<"$existing"); then
    fail "refusing a cluster that has Barbless, Deckhouse or objects of this test:"$'\n'"$taken"
fi
mapfile -t crds < <(sed -n 's/^  name: //p' "$root/deploy/chart/crds/crds.yaml")

background=()
namespaces=()
stop_background() {
    for pid in "${background[@]}"; do
        kill "$pid" 2>/dev/null || true
        wait "$pid" 2>/dev/null || true
    done
    background=()
}
diagnose() {
    kubectl get pods,events -n $system
    kubectl get pods,events -n $apps
    kubectl logs -n $system -l app.kubernetes.io/name=barbless --prefix --tail 30
    for name in $(kubectl get applications -n $apps -o jsonpath='{.items[*].metadata.name}'); do
        "$BARBLESS" why "$apps/$name"
    done
    "$BARBLESS" why module/teams
}
# It must work without an operator, so it removes the finalizers itself.
clean() {
    local status=0 delete=(kubectl delete --ignore-not-found --timeout "${patience}s") crd uid
    helm uninstall barbless -n $system --ignore-not-found --timeout "${patience}s" || status=1
    # An operator that is still running would register its webhooks again.
    "${delete[@]}" pods -n $system -l app.kubernetes.io/name=barbless || status=1
    "${delete[@]}" $module_webhook || status=1
    for crd in "${crds[@]}"; do
        kubectl get "$crd" -n $apps -o name 2>/dev/null | while read -r object; do
            kubectl patch "$object" -n $apps --type merge -p '{"metadata": {"finalizers": null}}'
        done
    done
    for uid in $(kubectl get modules.deckhouse.io -o jsonpath='{.items[*].metadata.uid}' 2>/dev/null); do
        "${delete[@]}" events -n default --field-selector "involvedObject.uid=$uid" || status=1
    done
    "${delete[@]}" customresourcedefinitions teams.example.com "${crds[@]}" || status=1
    "${delete[@]}" namespaces "${namespaces[@]}" || status=1
    return $status
}
finish() {
    local status=$?
    set +e
    stop_background
    if [ ${#namespaces[@]} -gt 0 ]; then
        [ $status = 0 ] || [ $status = 130 ] || diagnose >&2
        say "cleaning up"
        clean >/dev/null || { say "FAILED: the cleanup is incomplete" && status=1; }
    fi
    rm -rf "$work"
    [ $status != 0 ] || say "all checks passed"
    exit $status
}
trap finish EXIT
trap 'exit 130' INT TERM

# within SECONDS WHAT STATUS PATTERN COMMAND...: repeats the command until it has that exit status, and its output and errors
# match the glob.
within() {
    local deadline=$((SECONDS + $1)) output status
    while :; do
        status=0
        output=$("${@:5}" 2>&1) || status=$?
        # shellcheck disable=SC2053 # a glob
        if [[ $status == "$3" && $output == $4 ]]; then break; fi
        [ $SECONDS -lt $deadline ] || fail "$2: expected status $3 and '$4', got status $status and:"$'\n'"$output"
        sleep 3
    done
    say "ok: $2"
}
check() { within 0 "$1" 0 "${@:2}"; }
refused() { within 0 "$1" 1 "${@:2}"; }
eventually() { within "$patience" "$1" 0 "${@:2}"; }

# query FILTER GET_ARGUMENT...
query() { kubectl get -o json "${@:2}" | jq -r "$1"; }
operators() { query "[.items[] | $1] | join(\" \")" pods -n $system -l app.kubernetes.io/name=barbless; }
leader() { query .spec.holderIdentity lease barbless -n $system; }
state() { query '"\(.status.summary.state) \(.status.currentVersion.version // "" | ltrimstr("v"))"' "$@"; }
# conditions FILE: prints each combination of Installed and Ready in the output of a watch.
conditions() {
    jq -rs 'map([.status.conditions[]? | select(.type | IN("Installed", "Ready")) | "\(.type)=\(.status)"] | sort | join(" ")) |
        unique[]' "$1"
}

# volume NAME FOLDER: stores the folder in a ConfigMap, and prints a volume source that has the same layout.
volume() {
    local files path flags=()
    files=$(cd "$2" && find . -type f | cut -c 3-)
    while read -r path; do flags+=("--from-file=${path//\//_}=$2/$path"); done <<<"$files"
    kubectl create configmap "$1" -n $system "${flags[@]}" >/dev/null
    jq -Rnc --arg name "$1" '{configMap: {$name, items: [inputs | {key: gsub("/"; "_"), path: .}]}}' <<<"$files"
}
# chart COMMAND CHART REPOSITORY:TAG FLAG...
chart() {
    helm "$1" barbless "$2" -n $system --wait --timeout "${patience}s" \
        --set-string "image.repository=${3%:*},image.tag=${3##*:}" "${@:4}" "${helm_flags[@]}" >/dev/null || fail "helm $1"
}
# operator COMMAND FLAG...: `chart` for the version under test.
operator() { chart "$1" "${CHART:-$root/deploy/chart}" "$image" "${@:2}"; }

for namespace in $system $modules $apps; do
    kubectl create namespace "$namespace" >/dev/null
    namespaces+=("$namespace")
    kubectl label namespace "$namespace" pod-security.kubernetes.io/enforce=restricted >/dev/null
done
