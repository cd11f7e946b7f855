#!/usr/bin/env bash
# Builds the image of the programs that `make build` has built: build.sh [TAG], silhouette:VERSION if none is named.
# For programs that were built on another machine: build.sh --arch amd64|arm64 FOLDER TAG
#
# The context, with the bill of materials, stays in $CARGO_TARGET_DIR/image.
set -euo pipefail
if [ "${1:-}" = --arch ]; then
    [ $# = 4 ] || { echo "usage: build.sh --arch amd64|arm64 FOLDER TAG" >&2 && exit 2; }
    export SILHOUETTE_IMAGE_ARCHITECTURE=$2
    built=$(realpath "$3")
    shift 3
fi
cd "$(dirname "$0")"
. ./place.sh
../tests/tools/install-packages.sh jq binutils
../kind/engine.sh start
eval "$(../kind/engine.sh env)"

version=$(version)
tag=${1:-silhouette:$version}
revision=$(git describe --always --abbrev=40 --exclude '*' --dirty 2>/dev/null || echo unknown)
context=$work/context

: "${built:=$CARGO_TARGET_DIR/release}"
for program in "${programs[@]}"; do
    [ -f "$built/$program" ] || fail "$program is not in $built; make build builds it"
    found=$(LC_ALL=C readelf --file-header "$built/$program" | sed -n 's/.*Machine:.*X86-64/amd64/p; s/.*Machine:.*AArch64/arm64/p')
    [ "$found" = "$architecture" ] || fail "$built/$program is not a program for $architecture"
done
base=$(./base.sh)

rm -rf "$context"
mkdir -p "$context/data"
for program in "${programs[@]}"; do
    install -m 755 "$built/$program" "$context/"
    [ "$architecture" != "$native" ] || strip "$context/$program"
done
install -m 644 ../LICENSE "$context/LICENSE"
./sbom.sh "$base" "$version" "$revision" >"$work/silhouette.cdx.json"
install -m 644 "$work/silhouette.cdx.json" "$context/"
find "$context" -exec touch --date "@$SOURCE_DATE_EPOCH" {} +

docker_build --tag "$tag" --file ../Dockerfile --build-arg "BASE=$base" --build-arg "VERSION=$version" \
    --build-arg "REVISION=$revision" --build-arg SOURCE_DATE_EPOCH "$context"
say "$tag has $(docker image inspect --format '{{.Size}}' "$tag" | awk '{ printf "%.1f MB", $1 / 1e6 }')"
say "its bill of materials: $work/silhouette.cdx.json"
