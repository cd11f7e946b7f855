#!/usr/bin/env bash
# Runs a command that sees the cluster of cluster.sh as its pods do: inside.sh COMMAND... It reaches pods and Services, and
# resolves their names. Linux, and root.
#
# Routes lead to pods by their nodes, and to Services by the control plane, whose proxy also serves callers that are not
# pods.
set -euo pipefail
folder=$(cd "$(dirname "$0")" && pwd)
. "$folder/versions.env"
. "$folder/place.sh"
eval "$("$folder/cluster.sh" env)"

[ "$(id -u)" = 0 ] || fail "to give a command other routes and names needs root"
[ -s "$KUBECONFIG" ] || fail "there is no cluster; make kind-up makes one"
[ $# != 0 ] || fail "inside.sh COMMAND..."

# get JSONPATH ARGUMENT...: of objects in kube-system.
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
# In a private mount namespace.
# shellcheck disable=SC2016
enter unshare --mount --propagation private \
    sh -c 'mount --bind "$0" /etc/resolv.conf && exec "$@"' "$SILHOUETTE_KIND/resolv.conf" "$@"
