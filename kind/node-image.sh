#!/usr/bin/env bash
# Ensures that the engine has an image for nodes, and prints its name. The choice, logged to standard error:
#  - what SILHOUETTE_KIND_NODE_IMAGE names;
#  - else kind's own, if the engine has it or can pull it;
#  - else one that is built from Go modules and Debian packages, under two minutes once the programs are.
set -euo pipefail
cd "$(dirname "$0")"
. ./programs.sh
. ./place.sh
. ../tests/tools/go-toolchain.sh
eval "$(./engine.sh env)"

has() { docker image inspect "$1" >/dev/null 2>&1; }

# The engine of our own reaches nothing, so it is not asked.
can_pull() {
    [ -z "${SILHOUETTE_KIND_ENTER:-}" ] || return 1
    say "pulling $1"
    # An engine gives up if no registry answers; this limit is for a registry that answers and then stalls.
    timeout 900 docker pull --quiet "$1" >/dev/null
}

if [ -n "${SILHOUETTE_KIND_NODE_IMAGE:-}" ]; then
    say "nodes are made of $SILHOUETTE_KIND_NODE_IMAGE, as SILHOUETTE_KIND_NODE_IMAGE says"
    echo "$SILHOUETTE_KIND_NODE_IMAGE"
    exit
fi

image=$(sed -n 's/^const Image = "\(.*\)"/\1/p' "$(source_of kind sigs.k8s.io/kind)/pkg/apis/config/defaults/image.go")
if has "$image" || can_pull "$image"; then
    say "nodes are made of $image, kind's own"
    echo "$image"
    exit
fi

./build-programs.sh "$programs" control-plane node
# Named after its inputs, so that another version is another image.
made_of=$({
    cat node/*.sh
    echo "$KIND_VERSION"
    programs_of control-plane node | while read -r program _; do cat "$programs/.$program.made-of"; done
} | sha256sum | cut -c1-12)
image=silhouette-node:v$KUBERNETES_VERSION-$made_of
if ! has "$image"; then
    say "kind's own image cannot be pulled here; building $image"
    node/build.sh "$image" >&2
fi
say "nodes are made of $image, from Go modules and Debian packages"
echo "$image"
