#!/usr/bin/env bash
# Joins images of different architectures into a manifest list: list.sh DESTINATION TAG...
#
# DESTINATION is one of skopeo's, such as docker://registry.example/silhouette:0.11.0 or oci-archive:silhouette.tar.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
[ $# -ge 3 ] || fail "usage: list.sh DESTINATION TAG TAG..."
need jq skopeo
use_engine
destination=$1
shift

layout=$(mktemp -d)
trap 'rm -rf "$layout"' EXIT
for tag; do
    docker save --output "$layout/image.tar" "$tag"
    skopeo copy --quiet "docker-archive:$layout/image.tar" "oci:$layout:$(docker image inspect --format '{{.Architecture}}' "$tag")"
done

# The layout's index names each image by its architecture. With platforms in place of those names, it is a manifest list.
type=application/vnd.oci.image.index.v1+json
jq --arg type $type '.mediaType = $type | .manifests |= map(
    .platform = {os: "linux", architecture: .annotations["org.opencontainers.image.ref.name"]} | del(.annotations))' \
    "$layout/index.json" >"$layout/list"
[ "$(jq '[.manifests[].platform.architecture | strings] | length' "$layout/list")" = $# ] ||
    fail "two of these images have the same architecture"
digest=$({ sha256sum "$layout/list" 2>/dev/null || shasum -a 256 "$layout/list"; } | cut -d ' ' -f 1)
jq -n --arg type $type --arg digest "sha256:$digest" --argjson size "$(wc -c <"$layout/list")" \
    '{schemaVersion: 2, manifests: [{mediaType: $type, $digest, $size}]}' >"$layout/index.json"
mv "$layout/list" "$layout/blobs/sha256/$digest"
skopeo copy --quiet --all "oci:$layout" "$destination"
say "$destination has $*"
