#!/usr/bin/env bash
# Builds the image of deploy/examples/shortest-paths from its Dockerfile: worker-image.sh [ARGUMENT OF DOCKER BUILD...]
#
# Our own engine reaches neither a registry nor an index of packages. For it, this first makes two bases of Debian packages,
# which also hold what Cargo and pip would download. Python comes from conda-forge, since Debian's is too old.
set -euo pipefail
cd "$(dirname "$0")"
. ../tools/programs.sh
. ./place.sh
eval "$(./engine.sh env)"

PYTHON_VERSION=3.15

root=$SILHOUETTE_KIND/worker-root

add_wheels() {
    local pip=$SILHOUETTE_KIND/pip/bin/pip
    [ -x "$pip" ] || python3 -m venv "$SILHOUETTE_KIND/pip"
    "$pip" download --quiet --python-version $PYTHON_VERSION --only-binary :all: --dest "$root/wheels" "$@" >&2
}

# import_root IMAGE
import_root() {
    tar -C "$root" -c . | docker import --change 'ENV PATH=/rust/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' \
        --change 'ENV CARGO_HOME=/cargo CARGO_NET_OFFLINE=true PIP_NO_INDEX=1 PIP_FIND_LINKS=/wheels' - "$1" >/dev/null
}

make_base() {
    command -v micromamba >/dev/null || fail "Python for the worker's image needs micromamba; see https://mamba.readthedocs.io"
    node/debian.sh "$root" ca-certificates
    rm -r "${root:?}/usr/local"
    micromamba create --yes --quiet --prefix "$root/usr/local" --relocate-prefix /usr/local --always-copy \
        --override-channels --channel conda-forge python=$PYTHON_VERSION >&2
    add_wheels numpy tqdm
}

make_builder() {
    node/debian.sh "$root" gcc,libc6-dev
    add_wheels maturin
    mkdir "$root/rust" "$root/cargo"
    cp -RL "$(rustc --print sysroot)"/{bin,lib} "$root/rust"
    cargo vendor --locked --manifest-path ../Cargo.toml "$root/crates" 2>/dev/null | sed "s|$root||" >"$root/cargo/config.toml"
}

# get_image NAME FILE...: prints the name of that base, and makes it unless it exists for the same files.
get_image() {
    local image
    image=silhouette-worker-$1:$({ cat worker-image.sh "${@:2}"; rustc --version; } | checksum)
    if ! docker image inspect "$image" >/dev/null 2>&1; then
        say "building $image"
        "make_$1"
        import_root "$image"
    fi
    echo "$image"
}

arguments=(--file ../deploy/examples/shortest-paths/Dockerfile --tag shortest-paths:1)
if [ -n "${SILHOUETTE_KIND_ENTER:-}" ]; then
    shopt -s inherit_errexit
    trap 'rm -rf "$root"' EXIT
    ../tools/setup.sh python3
    base=$(get_image base)
    builder=$(get_image builder ../Cargo.lock)
    arguments+=(--build-arg "BASE=$base" --build-arg "BUILDER=$builder")
fi
docker build "${arguments[@]}" "$@" .. >&2
