#!/usr/bin/env bash
# Shows Silhouette on the cluster of cluster.sh: demo.sh [IMAGE], by default the one that `make image` builds.
#
# Installs both charts, runs a round as a Job of eight workers, who publish and then look each other's values up privately,
# and checks every answer. Everything stays for inspection; a second run adds another round.
set -euo pipefail
cd "$(dirname "$0")"
. ./place.sh
# The charts, the image and the programs have one version.
version=$(awk '/^appVersion:/ { print $2 }' ../charts/silhouette-cluster/Chart.yaml)
image=${1:-silhouette:$version}
eval "$(./cluster.sh env)"

operators=silhouette-system
namespace=silhouette-demo
round=levels-$(date +%s)
workers=8
work=$(mktemp -d)
watching=''
trap 'stop_watching; rm -rf "$work"' EXIT

# Prints the cluster, as `kubectl get slc` does, whenever it changes.
watch() {
    # Replace the subshell, so that a signal reaches the command itself.
    (exec ${SILHOUETTE_KIND_ENTER:-} kubectl -n "$namespace" get slc demo --watch) &
    watching=$!
}

stop_watching() {
    [ -z "$watching" ] || kill "$watching" 2>/dev/null || true
    watching=''
}

# restricted NAMESPACE: creates one that enforces the Pod Security Standard `restricted`.
restricted() {
    enter kubectl create namespace "$1" --dry-run=client -o yaml | enter kubectl apply -f - >/dev/null
    enter kubectl label namespace "$1" --overwrite pod-security.kubernetes.io/enforce=restricted >/dev/null
}

install_charts() {
    say "installing the operator, and a cluster of three nodes"
    local with=(--set "image.repository=${image%:*}" --set "image.tag=${image##*:}")
    enter helm upgrade --install silhouette-operator ../charts/silhouette-operator -n "$operators" "${with[@]}" \
        --wait --timeout 5m >/dev/null
    enter helm upgrade --install demo ../charts/silhouette-cluster -n "$namespace" "${with[@]}" \
        --set tls.mode=Disabled --set storage.size=1Gi --set resources.memory=512Mi >/dev/null
    watch
    enter kubectl -n "$namespace" wait slc/demo --for condition=Ready --timeout 10m >/dev/null || {
        enter kubectl -n "$namespace" describe slc demo >&2
        fail "the cluster is not Ready after ten minutes; its description is above"
    }
}

run_round() {
    say "round $round: $workers workers publish, then look up what others published"
    demo/pairs.sh "$workers" "$work"
    enter kubectl -n "$namespace" create configmap "$round" --from-file "$work/pairs" >/dev/null
    sed -e "s|@ROUND@|$round|g" -e "s|@IMAGE@|$image|" -e "s|@WORKERS@|$workers|g" demo/job.yaml |
        enter kubectl -n "$namespace" apply -f - >/dev/null
    enter kubectl -n "$namespace" wait "job/$round" --for condition=Complete --timeout 5m >/dev/null || {
        enter kubectl -n "$namespace" logs -l "job-name=$round" --all-containers --prefix --tail 20 >&2
        fail "the workers did not finish; their logs are above"
    }
}

# Compare what the workers read with what was published.
check() {
    enter kubectl -n "$namespace" logs -l "job-name=$round" -c look-up --tail -1 |
        awk '$1 != "KEY" { print $1 "\t" $2 }' | sort >"$work/read"
    sort "$work/expected" >"$work/sorted"
    diff "$work/sorted" "$work/read" >&2 || fail "these answers are wrong: < is what was published, > what was read"
}

[ -e "$KUBECONFIG" ] || fail "there is no cluster; make kind-up makes one"
docker image inspect "$image" >/dev/null 2>&1 || fail "there is no image $image; make image builds it"
enter kind load docker-image "$image" >/dev/null 2>&1
restricted "$operators"
restricted "$namespace"

started=$SECONDS
install_charts
ready=$((SECONDS - started))
started=$SECONDS
run_round
check
stop_watching

enter kubectl -n "$namespace" get pods -o wide >&2
machines=$(for pod in demo-0 demo-1 demo-2; do
    enter kubectl -n "$namespace" get pod "$pod" -o jsonpath='{.spec.nodeName}{"\n"}'
done | sort -u | grep -c .)
[ "$machines" = 3 ] || fail "the three members are on $machines worker nodes only"
say "what was proven:"
say "  both charts install on a real Kubernetes, into namespaces that enforce the Pod Security Standard restricted"
say "  the operator keeps a cluster of three members, each on its own worker node, which was Ready $ready s after the charts were applied"
say "  $workers workers of an Indexed Job published $(cat "$work"/pairs/worker-*.tsv | grep -c .) pairs in one round"
say "  and read $(grep -c . "$work/expected") values by private queries, all correct, in $((SECONDS - started)) s"
say "look around with make kind-shell; make kind-down removes it all"
