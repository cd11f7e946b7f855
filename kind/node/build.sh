#!/usr/bin/env bash
# Builds an image for nodes from Debian packages and the programs that node-image.sh has linked, as
# `kind build node-image` would from a release of Kubernetes: build.sh IMAGE.
set -euo pipefail
image=$1
cd "$(dirname "$0")/.."
. ../tools/programs.sh
. ./place.sh
. ../tools/go-toolchain.sh
eval "$(./engine.sh env)"

container=silhouette-node-build
version=$(reported_version "$node_programs/kubeadm")

root=silhouette-node-root:$({ cat node/debian.sh node/root.sh; echo "$KIND_VERSION $CONTAINERD_VERSION"; } | checksum)
docker image inspect "$root" >/dev/null 2>&1 || node/root.sh "$root"

docker rm -f "$container" >/dev/null 2>&1 || true
trap 'docker rm -f "$container" >/dev/null 2>&1' EXIT
docker run -d --pull never --network none --name "$container" "$root" sleep infinity >/dev/null

say "copying programs"
# put FOLDER PROGRAM...
put() {
    local folder=$1
    shift
    tar -C "$node_programs" --owner 0 --group 0 --dereference -c "$@" | docker cp - "$container:$folder"
}
put /usr/bin kubeadm kubelet kubectl
put /usr/local/bin containerd containerd-shim-runc-v2 ctr
put /opt/cni/bin ptp loopback host-local portmap
docker exec "$container" sh -c "echo v$version >/kind/version; mkdir -p /kind/manifests"

# The manifest that kind applies for the default StorageClass is a string in its source.
awk -v quote='"' '
    /^const storage(Provisioner|Helper)Image = / { split($0, parts, quote); image[$2] = parts[2] }
    /^const defaultStorageManifest = `/ { inside = 1; next }
    /^`/ { inside = 0 }
    inside {
        for (name in image) gsub("` \\+ " name " \\+ `", image[name])
        print
    }' "$(source_of kind sigs.k8s.io/kind)/pkg/build/nodeimage/const_storage.go" |
    docker exec -i "$container" sh -c 'cat >/kind/manifests/default-storage.yaml'

say "making the images of its pods"
names=$(node/images.sh "$container" "$version")
mapfile -t images <<<"$names"
docker exec -d "$container" containerd
within 60 docker exec "$container" ctr version || fail "containerd did not start in $root"
# Compressed, as each node has a copy of its own.
docker save "${images[@]}" | docker exec -i "$container" ctr -n k8s.io images import --compress-blobs \
    --label=io.cri-containerd.pinned=pinned --all-platforms --no-unpack --digests - >/dev/null
# Deleting a lease with --sync waits until containerd has removed the uncompressed layers.
docker exec "$container" sh -c 'ctr -n k8s.io leases create --id tidy && ctr -n k8s.io leases delete --sync tidy' >/dev/null
docker exec "$container" sh -c 'kill $(pidof containerd); while pidof containerd >/dev/null; do sleep 0.1; done'

docker commit --change 'ENTRYPOINT ["/usr/local/bin/entrypoint", "/sbin/init"]' "$container" "$image" >/dev/null
# The node image contains these now. Older node images take gigabytes, so they go too.
docker rmi "${images[@]}" >/dev/null
for old in $(docker images --filter "reference=silhouette-node*" --format '{{.Repository}}:{{.Tag}}'); do
    [ "$old" = "$image" ] || [ "$old" = "$root" ] || docker rmi "$old" >/dev/null 2>&1 || true
done
