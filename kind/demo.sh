#!/usr/bin/env bash
# Shows Silhouette on the cluster of cluster.sh: demo.sh [IMAGE], by default the one that `make debug-image` builds.
#
# Installs both charts, and runs a round as a Job of ten workers, who publish and then look each other's values up privately.
# Halfway through, it deletes the leader's pod. It checks every answer. Then it applies the example of a public list with a
# source inside the cluster, and prints the command that queries it from a browser. Everything stays for inspection; a second
# run adds another round.
set -euo pipefail
cd "$(dirname "$0")"
. ./place.sh
# The charts, the image and the programs have one version.
version=$(awk '/^appVersion:/ { print $2 }' ../charts/silhouette-cluster/Chart.yaml)
built=${1:-silhouette:$version}
eval "$(./cluster.sh env)"

operators=silhouette-system
namespace=silhouette-demo
lists=silhouette-lists
round=levels-$(date +%s)
workers=10
work=$(mktemp -d)
watching=()
trap 'stop_watching; rm -rf "$work"' EXIT

# watch ARGUMENT...: runs `kubectl get` in the background, which then prints a line for each change.
watch() {
    # Replace the subshell, so that a signal reaches the command itself.
    (exec ${SILHOUETTE_KIND_ENTER:-} kubectl -n "$namespace" get --watch "$@") &
    watching+=($!)
}

stop_watching() {
    # The bash of macOS takes an empty array for an unset one.
    [ -z "${watching[*]:-}" ] || kill "${watching[@]}" 2>/dev/null || true
    watching=()
}

# Prints a row of `kubectl get slc` only if the cluster's readiness, quorum or leader has changed.
watch_cluster() {
    local is_ready='.status.conditions[?(@.type=="Ready")].status'
    watch slc demo -o "custom-columns=NAME:.metadata.name,READY:$is_ready,QUORUM:.status.quorum,LEADER:.status.leader" > >(
        while IFS= read -r row; do
            [ "$row" = "${previous:-}" ] || echo "$row"
            previous=$row
        done
    )
}

# field OBJECT JSONPATH
field() { enter kubectl -n "$namespace" get "$1" -o "jsonpath=$2"; }

# Optimised and unoptimised images have the same name. With a tag of its own, a new image replaces the pods of an earlier run.
load_image() {
    local id
    id=$(docker image inspect --format '{{.Id}}' "$built" 2>/dev/null) || fail "there is no image $built; make debug-image builds it"
    image=$built-${id: -12}
    docker tag "$built" "$image"
    enter kind load docker-image "$built" "$image" >"$work/load" 2>&1 || fail "kind cannot load $built: $(cat "$work/load")"
    docker rmi "$image" >/dev/null
}

# restricted NAMESPACE: creates one that enforces the Pod Security Standard `restricted`.
restricted() {
    enter kubectl create namespace "$1" --dry-run=client -o yaml | enter kubectl apply -f - >/dev/null
    enter kubectl label namespace "$1" --overwrite pod-security.kubernetes.io/enforce=restricted >/dev/null
}

# until_cluster_is NAMESPACE CONDITION
until_cluster_is() {
    enter kubectl -n "$1" wait slc/demo --for "condition=$2" --timeout 10m >/dev/null || {
        enter kubectl -n "$1" describe slc demo >&2
        fail "the cluster lacks the condition $2 after ten minutes; its description is above"
    }
}

install_charts() {
    say "installing the operator, and a cluster of three nodes"
    local with=(--set "image.repository=${image%:*}" --set "image.tag=${image##*:}")
    enter helm upgrade --install silhouette-operator ../charts/silhouette-operator -n "$operators" "${with[@]}" \
        --wait --timeout 5m >/dev/null
    enter helm upgrade --install demo ../charts/silhouette-cluster -n "$namespace" "${with[@]}" \
        --set tls.mode=Disabled --set storage.size=1Gi --set resources.memory=512Mi >/dev/null
    watch_cluster
    until_cluster_is "$namespace" Ready
    stop_watching
}

# Whether this many workers have published, and now wait for the round.
have_published() {
    enter kubectl -n "$namespace" get pods -l "job-name=$round" \
        -o 'jsonpath={range .items[*]}{.status.initContainerStatuses[?(@.name=="publish")].state.terminated.exitCode}{"\n"}{end}' |
        grep -c '^0$' | grep -qx "$1"
}

fail_with_logs() {
    enter kubectl -n "$namespace" logs -l "job-name=$round" --all-containers --prefix --tail 20 --ignore-errors >&2 || true
    fail "$1; their logs are above"
}

# Only half of the workers start, so that the round is certain to be open when the leader leaves.
start_round() {
    local half=$((workers / 2))
    say "round $round: the first $half of $workers workers publish their pairs"
    demo/pairs.sh "$workers" "$work"
    enter kubectl -n "$namespace" create configmap "$round" --from-file "$work/pairs" >/dev/null
    sed -e "s|@ROUND@|$round|g" -e "s|@IMAGE@|$image|" -e "s|@WORKERS@|$workers|g" -e "s|@AT_FIRST@|$half|" demo/job.yaml |
        enter kubectl -n "$namespace" apply -f - >/dev/null
    within 300 have_published "$half" || fail_with_logs "the workers did not publish"
}

# Prints the result of each node's readiness probe, whenever it changes.
watch_probes() {
    local ready='{.status.containerStatuses[0].ready}'
    watch pods -l silhouette.dev/cluster=demo -o "jsonpath={.metadata.name} $ready{\"\\n\"}" > >(
        while read -r pod is_ready; do
            [ "$is_ready" = true ] && state=ready || state='not ready'
            [ "$(cat "$work/$pod" 2>/dev/null)" = "$state" ] || echo "readiness probe of $pod: $state"
            echo "$state" >"$work/$pod"
        done
    )
}

finish_round_without_leader() {
    former=$(field slc/demo '{.status.leader}')
    say "deleting the leader's pod $former, while the other workers publish; then all look up values by private queries"
    watch_cluster
    watch_probes
    enter kubectl -n "$namespace" patch "job/$round" --patch "{\"spec\": {\"parallelism\": $workers}}" >/dev/null
    enter kubectl -n "$namespace" delete pod "$former" --timeout 5m >/dev/null
    enter kubectl -n "$namespace" wait "job/$round" --for condition=Complete --timeout 5m >/dev/null ||
        fail_with_logs "the workers did not finish"
    within 300 is_pod_ready "$former" || fail "the new pod $former is not ready after five minutes"
    until_cluster_is "$namespace" Ready
    stop_watching
}

is_pod_ready() { [ "$(field "pod/$1" '{.status.containerStatuses[0].ready}')" = true ]; }

# Compare what the workers read with what was published.
check() {
    enter kubectl -n "$namespace" logs -l "job-name=$round" -c look-up --tail -1 |
        awk '$1 != "KEY" { print $1 "\t" $2 }' | sort >"$work/read"
    sort "$work/expected" >"$work/sorted"
    diff "$work/sorted" "$work/read" >&2 || fail "these answers are wrong: < is what was published, > what was read"
}

start_source() {
    awk 'BEGIN { print "0.0.0.0 phishing.example"; for (n = 1; n < 5000; n++) print "0.0.0.0 scam-" n ".example" }' \
        >"$work/hosts.txt"
    enter kubectl create configmap source --from-file "$work/hosts.txt" --dry-run=client -o yaml |
        enter kubectl -n "$lists" apply --server-side -f - >/dev/null
    enter kubectl -n "$lists" apply --server-side -f demo/source.yaml >/dev/null
    enter kubectl -n "$lists" rollout status deployment/source --timeout 5m >/dev/null
}

# The image makes the key, since this machine may have no silhouettectl. The Secret also keeps the public key for later runs.
make_signing_key() {
    local container file=/var/lib/silhouette/signing.key
    container=$(docker create --network none "$built" silhouettectl --quiet series keygen "$file")
    docker start --attach "$container" >"$work/public-key"
    docker cp "$container:$file" "$work" >/dev/null
    docker rm "$container" >/dev/null
    enter kubectl -n "$lists" create secret generic blocklist-key \
        --from-file "$work/signing.key" --from-file "$work/public-key" >/dev/null
}

serve_list() {
    say "applying deploy/examples/public-list.yaml, with a web server in the cluster as its source"
    start_source
    enter kubectl -n "$lists" get secret blocklist-key >/dev/null 2>&1 || make_signing_key
    public_key=$(enter kubectl -n "$lists" get secret blocklist-key -o 'go-template={{index .data "public-key" | base64decode}}')
    sed -e 's|url: .*|url: http://source/hosts.txt|' -e "s|name: silhouette:.*|name: $image|" \
        -e "s|publicKey: .*|publicKey: $public_key|" \
        ../deploy/examples/public-list.yaml | enter kubectl -n "$lists" apply --server-side -f - >/dev/null
    until_cluster_is "$lists" Ready
    until_cluster_is "$lists" ListsFresh
}

# Whether the mirrors give the right verdicts, with a valid signature. They copy a list a moment after it is published.
are_verdicts_right() {
    enter kubectl -n "$lists" exec demo-0 -- silhouettectl series get blocklist www.phishing.example news.example \
        --endpoints demo-mirror:7601 --public-key "$public_key" >"$work/verdicts" 2>&1 &&
        grep -q '^www.phishing.example .* present$' "$work/verdicts" && grep -q '^news.example .* <none>$' "$work/verdicts"
}

[ -e "$KUBECONFIG" ] || fail "there is no cluster; make kind-up makes one"
load_image
restricted "$operators"
restricted "$namespace"
restricted "$lists"

started=$SECONDS
install_charts
ready=$((SECONDS - started))
started=$SECONDS
start_round
finish_round_without_leader
check
computed=$((SECONDS - started))

enter kubectl -n "$namespace" get pods -l silhouette.dev/cluster=demo -o wide >&2
machines=$(for pod in demo-0 demo-1 demo-2; do
    field "pod/$pod" '{.spec.nodeName}{"\n"}'
done | sort -u | grep -c .)
[ "$machines" = 3 ] || fail "the three members are on $machines worker nodes only"

serve_list
within 60 are_verdicts_right || fail "the mirrors do not give the expected verdicts: $(cat "$work/verdicts")"
cat "$work/verdicts" >&2
url=$(./forward.sh start "$lists" demo-mirror 7604)

say "what was proven:"
say "  both charts install on a real Kubernetes, into namespaces that enforce the Pod Security Standard restricted"
say "  the operator keeps a cluster of three members, each on its own worker node, which was Ready $ready s after the charts were applied"
say "  $workers workers of an Indexed Job published $(cat "$work"/pairs/worker-*.tsv | grep -c .) pairs in one round, during which the leader $former was deleted"
say "  they read $(grep -c . "$work/expected") values by private queries, all correct, in $computed s"
say "  a job downloaded and signed a list, and will again every hour; its mirrors gave verdicts that the public key verifies"
say "look around with make kind-shell, in the namespaces $namespace and $lists; make kind-down removes it all"
say "the mirrors answer at $url; this command serves a page that queries them, for example for phishing.example:"
echo "make demo-browser URL=$url SERIES=blocklist PUBLIC_KEY=$public_key"
