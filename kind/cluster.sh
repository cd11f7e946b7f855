#!/usr/bin/env bash
# A real Kubernetes on this machine, one control plane and three workers: cluster.sh up|down|during COMMAND...|env.
#
# `up` reuses what exists, and leaves nothing running if it fails. `down` removes the cluster and the engine, if that is
# ours, and keeps what was built. `during` runs a command on a cluster, and removes it afterwards if there was none
# before; if the command fails, the cluster stays for inspection. `env` prints what a shell evaluates to use the
# cluster; the command in SILHOUETTE_KIND_ENTER, which may be empty, has to precede what talks to it. enter.sh does all
# of that.
set -euo pipefail
caller=$PWD
cd "$(dirname "$0")"
. ./programs.sh
. ./place.sh

print_environment() {
    ./engine.sh env
    echo "export KUBECONFIG='$SILHOUETTE_KIND/kubeconfig'"
    # The default cluster name for kind.
    echo "export KIND_CLUSTER_NAME=silhouette"
    echo "export PATH='$SILHOUETTE_KIND/bin':\"\$PATH\""
}

# Command-line tools get their own folder, so that an engine does not find the nodes' containerd.
get_tools() {
    local tool
    ../tests/tools/install-packages.sh jq
    ./build-programs.sh "$programs" kind kubectl helm
    mkdir -p "$SILHOUETTE_KIND/bin"
    for tool in kind kubectl helm; do ln -sf "$programs/$tool" "$SILHOUETTE_KIND/bin/"; done
    install ../operator/kubectl-silhouette "$SILHOUETTE_KIND/bin/"
}

exists() { enter kind get clusters 2>/dev/null | grep -qx silhouette; }

# The resources that a cluster in our own engine needs. A shortage would only show minutes later, as nodes that never
# become ready. The user's engine may be on another machine.
check_room() {
    local disk watches used
    [ -n "${SILHOUETTE_KIND_ENTER:-}" ] || return 0
    disk=$(df --output=avail -BG "$SILHOUETTE_KIND" | tail -1 | tr -dc 0-9)
    [ "$disk" -ge 3 ] || fail "$disk GB are free in $SILHOUETTE_KIND, and a cluster takes 2 at once: make room there," \
        "or let SILHOUETTE_KIND name another folder"
    # Limits for watching files. All programs of a user share them.
    watches=$(cat /proc/sys/fs/inotify/max_user_instances)
    # Ignore processes that exit during the search.
    used=$({ find /proc/[0-9]*/fd -user root -lname anon_inode:inotify 2>/dev/null || true; } | wc -l)
    [ $((watches - used)) -ge 80 ] || fail "$used of $watches inotify instances are in use, and a cluster takes 80: stop what" \
        "has them (another cluster?), or sysctl -w fs.inotify.max_user_instances=512"
}

create() {
    local image configuration
    image=$(./node-image.sh)
    check_room
    configuration=$(cat cluster/kind.yaml)
    configuration+=$'\nnetworking:\n  ipFamily: '${SILHOUETTE_KIND_IP_FAMILY:-ipv4}
    if [[ $image = silhouette-node:* ]]; then
        configuration+=$'\n  disableDefaultCNI: true'
    fi
    enter kind create cluster --image "$image" --config - <<<"$configuration" >&2
}

# If the network configuration is ours, apply it again: a restarted node has lost it.
make_network() {
    local node=silhouette-control-plane
    if [[ $(docker inspect -f '{{.Config.Image}}' "$node") = silhouette-node:* ]]; then
        cluster/network.sh
    fi
}

# A node whose kubelet does not stay up joins, and is not there.
has_all_nodes() { [ "$(enter kubectl get nodes -o name | wc -l)" = "$(grep -c -- '- role:' cluster/kind.yaml)" ]; }

wait_until_ready() {
    within 60 has_all_nodes || fail "not all nodes are there: $(enter kubectl get nodes -o name | tr '\n' ' ')"
    enter kubectl wait --for condition=Ready nodes --all --timeout 180s >/dev/null
    enter kubectl -n kube-system rollout status daemonset kube-proxy --timeout 180s >/dev/null
    enter kubectl -n kube-system rollout status deployment coredns --timeout 180s >/dev/null
    enter kubectl -n local-path-storage rollout status deployment local-path-provisioner --timeout 180s >/dev/null
}

up() {
    local started=$SECONDS
    get_tools
    trap '[ $? = 0 ] || undo' EXIT
    ./engine.sh start
    eval "$(print_environment)"
    if exists; then
        trap - EXIT
        say "the cluster is there already"
        enter timeout 60 kubectl get --raw /readyz >/dev/null || fail "it does not answer; make kind-down removes it"
    else
        create
    fi
    make_network
    wait_until_ready
    trap - EXIT
    say "the cluster is ready, after $((SECONDS - started)) seconds; for example:"
    say "  kind/enter.sh kubectl get nodes    a command that talks to it (make kind-shell: a shell)"
    say "  make kind-down                     removes it"
}

undo() {
    say "that failed; removing what was started"
    down
}

down() {
    # An engine that was killed, or went with the machine, has left this and nodes behind, which only it can remove.
    if [ -e "$engine/network" ]; then
        ./engine.sh start
    fi
    eval "$(print_environment)"
    if command -v kind >/dev/null && docker info >/dev/null 2>&1; then
        enter kind delete cluster >&2
    fi
    ./engine.sh stop
    rm -f "$SILHOUETTE_KIND/kubeconfig"
}

run_there() { (cd "$caller" && "$@"); }

during() {
    eval "$(print_environment)"
    if exists; then
        run_there "$@"
        return
    fi
    up
    run_there "$@" || fail "that failed; the cluster is left to be looked at, make kind-down removes it"
    down
}

case ${1:-} in
up) up ;;
down) down ;;
during)
    shift
    during "$@"
    ;;
env) print_environment ;;
*) fail "cluster.sh up|down|during COMMAND...|env" ;;
esac
