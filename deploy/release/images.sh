#!/usr/bin/env bash
# Builds a release's images for both architectures, and checks the one that runs here: images.sh FOLDER...
#
# The folders are the dist/ of several systems. The images get the binaries of their archives for Linux, so nothing is
# compiled again.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
[ $# -ge 1 ] || fail "usage: images.sh FOLDER..."

for folder; do
    verify_checksums "$folder"
    cp "$folder"/* "$scratch"
done

declare -A machine=([amd64]=x86_64 [arm64]=aarch64)
for architecture in amd64 arm64; do
    name=silhouette-$version-linux-${machine[$architecture]}
    tag=silhouette:$version-$architecture
    [ -f "$scratch/$name.tar.gz" ] || fail "none of the folders has $name.tar.gz"
    tar -C "$scratch" -xzf "$scratch/$name.tar.gz"
    "$checkout/deploy/image/build.sh" --programs "$scratch/$name/bin" --arch $architecture "$tag"
    [ "$(uname -m)" != "${machine[$architecture]}" ] || "$checkout/deploy/image/check.sh" "$tag"
done
