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
. ./place.sh

print_environment() {
    ./engine.sh env
    echo "export KUBECONFIG='$SILHOUETTE_KIND/kubeconfig'"
    # The default cluster name for kind.
    echo "export KIND_CLUSTER_NAME=silhouette"
    echo "export PATH='$SILHOUETTE_KIND/bin':\"\$PATH\""
}

# Command-line tools get their own folder, so that an engine does not find the nodes' containerd.
get_tool() { ../tools/get-programs.sh "$SILHOUETTE_KIND/bin" "$1"; }

get_tools() {
    get_tool kubectl
    # Any Helm can install the charts. Only the tests need a recent one, and they get it themselves.
    command -v helm >/dev/null || get_tool helm
    install ../operator/kubectl-silhouette "$SILHOUETTE_KIND/bin/"
}

exists() { [ -n "$(at_most 10 docker ps -aq --filter label=io.x-k8s.kind.cluster=silhouette 2>/dev/null)" ]; }

# The resources that a cluster in our own engine needs. A shortage would only show minutes later, as nodes that never
# become ready. The user's engine may be on another machine.
check_room() {
    local disk watches used
    [ -n "${SILHOUETTE_KIND_ENTER:-}" ] || return 0
    disk=$(df --output=avail -BG "$SILHOUETTE_KIND" | tail -1 | tr -dc 0-9)
    [ "$disk" -ge 3 ] || fail "$disk GB are free in $SILHOUETTE_KIND, and a cluster needs 3 to start: make room there," \
        "or let SILHOUETTE_KIND name another folder"
    # Limits for watching files. All programs of a user share them.
    watches=$(cat /proc/sys/fs/inotify/max_user_instances)
    # Ignore processes that exit during the search.
    used=$({ find /proc/[0-9]*/fd -user root -lname anon_inode:inotify 2>/dev/null || true; } | wc -l)
    [ $((watches - used)) -ge 80 ] || fail "$used of $watches inotify instances are in use, and a cluster needs 80: stop what" \
        "uses them (another cluster?), or run sysctl -w fs.inotify.max_user_instances=512"
}

# Saves the logs of the nodes, which are about to be deleted.
save_logs() {
    local logs
    logs=$SILHOUETTE_KIND/logs/$(date +%Y%m%d-%H%M%S)
    mkdir -p "$logs"
    cp "$SILHOUETTE_KIND/create.log" "$logs" 2>/dev/null || true
    # It fails if a node lacks one of the programs that it calls, but saves all the rest.
    # shellcheck disable=SC2086 # It is a command with its arguments.
    at_most 60 ${SILHOUETTE_KIND_ENTER:-} kind export logs "$logs" >/dev/null 2>&1 || true
    say "the logs of the nodes are in $logs"
}

# try_to_create_from IMAGE: the image of the nodes, or nothing for kind's default. Nodes that fail to start are kept.
try_to_create_from() {
    local image=$1 configuration
    check_room
    configuration=$(cat cluster/kind.yaml)
    configuration+=$'\nnetworking:\n  ipFamily: '${SILHOUETTE_KIND_IP_FAMILY:-ipv4}
    if [[ $image = silhouette-node:* ]]; then
        configuration+=$'\n  disableDefaultCNI: true'
    fi
    enter kind create cluster --retain ${image:+--image "$image"} --config - <<<"$configuration" 2>&1 | tee "$log" >&2
}

# create_from IMAGE: tries twice, since on a busy machine a kubelet occasionally never gets its certificate.
create_from() {
    try_to_create_from "$1" && return
    grep -q 'failed to join node' "$log" || return 1
    save_logs
    say "a node did not join; trying once more"
    enter kind delete cluster >&2
    try_to_create_from "$1"
}

# The nodes' image is the one in SILHOUETTE_KIND_NODE_IMAGE, else kind's default if it can be pulled, else our own.
create() {
    local image=${SILHOUETTE_KIND_NODE_IMAGE:-} log=$SILHOUETTE_KIND/create.log
    if [ -n "$image" ]; then
        get_tool kind
        create_from "$image"
        return
    fi
    # Our own engine reaches no registry.
    if [ -z "${SILHOUETTE_KIND_ENTER:-}" ]; then
        get_tool kind
        if create_from ''; then return; fi
        grep -q 'failed to pull image' "$log" || fail "kind could not create the cluster"
        say "kind's image cannot be pulled; using our own"
    fi
    image=$(./node-image.sh)
    # Our image has the scripts of the pinned kind, and a containerd whose configuration older versions cannot read.
    SILHOUETTE_PROGRAMS_FROM=go get_tool kind
    create_from "$image"
}

# If the network configuration is ours, apply it again: a restarted node has lost it.
make_network() {
    local node=silhouette-control-plane
    if [[ $(docker inspect -f '{{.Config.Image}}' "$node") = silhouette-node:* ]]; then
        cluster/network.sh
    fi
}

has_all_nodes() { [ "$(enter kubectl get nodes -o name | grep -c .)" = "$(grep -c -- '- role:' cluster/kind.yaml)" ]; }

# A node whose kubelet keeps failing never registers, although kind reports that it has joined.
wait_until_registered() {
    within 180 has_all_nodes || fail "only these nodes have registered: $(enter kubectl get nodes -o name | tr '\n' ' ')"
}

wait_until_ready() {
    enter kubectl wait --for condition=Ready nodes --all --timeout 180s >/dev/null
    enter kubectl -n kube-system rollout status daemonset kube-proxy --timeout 180s >/dev/null
    enter kubectl -n kube-system rollout status deployment coredns --timeout 180s >/dev/null
    enter kubectl -n local-path-storage rollout status deployment local-path-provisioner --timeout 180s >/dev/null
}

up() {
    local started=$SECONDS
    get_tools
    ./engine.sh start
    eval "$(print_environment)"
    if exists; then
        say "the cluster exists already"
        command -v kind >/dev/null || get_tool kind
        enter kubectl get --raw /readyz --request-timeout 60s >/dev/null || fail "it does not answer; make kind-down removes it"
    else
        trap '[ $? = 0 ] || undo' EXIT
        # Otherwise an interruption would look like success to the trap above.
        trap 'exit 130' INT TERM
        create
    fi
    wait_until_registered
    make_network
    wait_until_ready
    trap - EXIT INT TERM
    say "the cluster is ready, after $((SECONDS - started)) seconds; for example:"
    say "  kind/enter.sh kubectl get nodes    runs a command on it; make kind-shell opens a shell"
    say "  make kind-down                     removes it"
}

undo() {
    trap : INT TERM
    if exists; then save_logs; fi
    say "that failed; removing what was started"
    down
}

delete_nodes() { enter kind delete cluster && ! exists; }

down() {
    ./forward.sh stop
    # If our engine was killed or the machine has restarted, nodes are left behind that only the engine can remove.
    if [ -e "$engine/network" ]; then
        ./engine.sh start
    fi
    eval "$(print_environment)"
    if command -v kind >/dev/null && docker info >/dev/null 2>&1; then
        # After Ctrl-C, Docker may still be creating nodes. It lists them, but cannot remove them yet.
        delete_nodes >&2 || within 60 delete_nodes || fail "Docker does not remove the nodes; make kind-down tries again"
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
    run_there "$@" || fail "that failed; the cluster stays for inspection, and make kind-down removes it"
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
*) fail "usage: cluster.sh up|down|during COMMAND...|env" ;;
esac
