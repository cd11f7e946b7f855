# To be sourced in kind/, after programs.sh: where everything of a cluster is kept, and how scripts talk.
# shellcheck shell=bash disable=SC2034

# Outside the checkout, so that all clones share the slow builds.
mkdir -p "${SILHOUETTE_KIND:=$HOME/.cache/silhouette/kind}"
SILHOUETTE_KIND=$(cd "$SILHOUETTE_KIND" && pwd)
export SILHOUETTE_KIND

# The engine's state, and the programs of build-programs.sh: the Makefile has the same folder.
engine=$SILHOUETTE_KIND/engine
programs=${SILHOUETTE_KUBERNETES:-$HOME/.cache/silhouette/kubernetes}/$KUBERNETES_VERSION/bin

say() { echo "kind: $*" >&2; }

fail() {
    say "$*"
    exit 1
}

# enter COMMAND...: runs it where it reaches the cluster; after the environment of cluster.sh or engine.sh was evaluated.
enter() { ${SILHOUETTE_KIND_ENTER:-} "$@"; }

# within SECONDS COMMAND...: waits until a command succeeds, and fails if it does not by then.
within() {
    local until=$((SECONDS + $1))
    shift
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$until" ] || return 1
        sleep 0.2
    done
}

# Prints a line for each node and IP family: the node's name, the network of its pods and its address.
pod_networks() {
    enter kubectl get nodes -o json | jq -r '.items[] | .metadata.name as $name | .spec.podCIDRs[] as $pods
        | .status.addresses[] | select(.type == "InternalIP" and (.address | contains(":")) == ($pods | contains(":")))
        | "\($name) \($pods) \(.address)"'
}
