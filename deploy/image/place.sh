# Source this in image/: the build folder, the image's name, and logging functions.
# shellcheck shell=bash disable=SC2034

# Outside of the checkout, as all that is built.
: "${CARGO_TARGET_DIR:=$HOME/.cache/silhouette/target}"
export CARGO_TARGET_DIR
work=$CARGO_TARGET_DIR/image

# Architectures as Docker and Debian name them: this machine's, and the image's.
native=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
architecture=${SILHOUETTE_IMAGE_ARCHITECTURE:-$native}
[ "$architecture" = "$native" ] || work=$work/$architecture

programs=(silhouette-server silhouette-operator silhouettectl silhouette-graph)
# The user that everything in the image runs as; distroless calls it nonroot.
user=65532

# The commit's time stands for the time of the build, so that the same commit makes the same files.
: "${SOURCE_DATE_EPOCH:=$(git log -1 --format=%ct 2>/dev/null || echo 0)}"
export SOURCE_DATE_EPOCH

# The version of the workspace, which all programs have.
version() { cargo metadata --locked --no-deps --format-version 1 | jq -r '[.packages[].version] | unique | join("-")'; }

# Quiet, but where it fails.
docker_build() {
    local build=(docker build)
    if [ "$architecture" != "$native" ]; then
        # Only BuildKit records another architecture. Newer clients need buildx for it; Debian 12's does not.
        docker buildx version >/dev/null 2>&1 || build=(/usr/bin/docker build)
        build=(env DOCKER_BUILDKIT=1 "${build[@]}" --platform "linux/$architecture")
    fi
    "${build[@]}" "$@" >"$work/log" 2>&1 || fail "docker build failed: $(tail -5 "$work/log")"
}

say() { echo "image: $*" >&2; }

fail() {
    say "$*"
    exit 1
}
