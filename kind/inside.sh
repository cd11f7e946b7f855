#!/usr/bin/env bash
# Runs a command that sees the cluster of cluster.sh as its pods do: inside.sh COMMAND... It reaches pods and Services, and
# resolves their names. It needs root on Linux.
#
# Routes lead to pods by their nodes, and to Services by the control plane, whose proxy also serves callers that are not
# pods.
set -euo pipefail
folder=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=kind/place.sh
. "$folder/place.sh"
eval "$("$folder/cluster.sh" env)"

[ "$(uname) $(id -u)" = "Linux 0" ] || fail "changing a command's routes and name server needs root on Linux"
[ -s "$KUBECONFIG" ] || fail "there is no cluster; make kind-up makes one"
[ $# != 0 ] || fail "usage: inside.sh COMMAND..."
"$folder/../tools/setup.sh" ip jq

# get JSONPATH ARGUMENT...: prints fields of objects in kube-system.
get() {
    local path=$1
    shift
    enter kubectl -n kube-system get "$@" -o jsonpath="$path"
}

services=$(get '{.data.ClusterConfiguration}' configmap kubeadm-config | awk '$1 == "serviceSubnet:" { print $2 }')
pod_networks | while read -r node pods address; do
    enter ip route replace "$pods" via "$address"
    if [ "$node" = silhouette-control-plane ]; then
        # Both lists have their families in the same order.
        enter ip route replace "${services%%,*}" via "$address"
        services=${services#*,}
    fi
done

cat >"$SILHOUETTE_KIND/resolv.conf" <<NAMES
nameserver $(get '{.spec.clusterIP}' service kube-dns)
search svc.cluster.local cluster.local
options ndots:5
NAMES

# inside COMMAND...: runs it with that name server, in a private mount namespace.
inside() {
    # shellcheck disable=SC2016
    enter unshare --mount --propagation private \
        sh -c 'mount --bind "$0" /etc/resolv.conf && exec "$@"' "$SILHOUETTE_KIND/resolv.conf" "$@"
}

# Otherwise each test would wait until its time limit.
within 60 inside getent ahosts kubernetes.default.svc ||
    fail "the cluster's name server does not answer at its Service; make kind-down kind-up replaces the cluster"
inside "$@"
