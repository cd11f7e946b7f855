#!/usr/bin/env bash
# Sets up the pod network on nodes of our own image, which has no kindnetd: a plug-in connects each pod to its node, and each
# node has a route to the pods of every other. NetworkPolicies are accepted, but not enforced. Run it again after a node has
# restarted, which loses its routes.
set -euo pipefail
cd "$(dirname "$0")/.."
. ./place.sh
eval "$(./cluster.sh env)"

../tools/setup.sh jq

# A node registers before the controller manager gives it a network for its pods.
all_have_networks() { [ "$(pod_networks | cut -d ' ' -f 1 | uniq | grep -c .)" = "$(enter kubectl get nodes -o name | grep -c .)" ]; }

within 180 all_have_networks || fail "only these nodes have a network for pods: $(pod_networks)"
nodes=$(pod_networks)

for node in $(cut -d ' ' -f 1 <<<"$nodes" | uniq); do
    pods=$(awk -v node="$node" '$1 == node { print $2 }' <<<"$nodes")
    routes=$(jq -Rnc '[inputs | {dst: (if contains(":") then "::/0" else "0.0.0.0/0" end)}]' <<<"$pods")
    ranges=$(jq -Rnc '[inputs | [{subnet: .}]]' <<<"$pods")
    docker exec -i "$node" sh -c 'cat >/etc/cni/net.d/.part && mv /etc/cni/net.d/.part /etc/cni/net.d/10-pods.conflist' <<CONFIGURATION
{
  "cniVersion": "1.0.0",
  "name": "pods",
  "plugins": [
    {
      "type": "ptp",
      "ipMasq": false,
      "mtu": 1500,
      "ipam": {
        "type": "host-local",
        "dataDir": "/run/cni-ipam-state",
        "routes": $routes,
        "ranges": $ranges
      }
    },
    {"type": "portmap", "capabilities": {"portMappings": true}}
  ]
}
CONFIGURATION
    # The plug-in enables this only with a node's first pod. The control plane may never get one, yet the tests reach
    # Services through it. For IPv6, kind enables forwarding itself.
    docker exec "$node" sysctl --quiet --write net.ipv4.ip_forward=1
    while read -r other others_pods address; do
        [ "$node" = "$other" ] || docker exec "$node" ip route replace "$others_pods" via "$address" </dev/null
    done <<<"$nodes"
done
