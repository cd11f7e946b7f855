#!/usr/bin/env bash
# Replaces a folder with a minimal Debian 12 that has these packages: debian.sh FOLDER PACKAGE,... Downloads are cached.
set -euo pipefail
root=$1 packages=$2
cd "$(dirname "$0")/.."
. ./place.sh

[ "$(id -u)" = 0 ] || fail "unpacking Debian's packages needs root; run this as root, or name an image in SILHOUETTE_KIND_NODE_IMAGE"
../tools/setup.sh debootstrap >&2
# shellcheck disable=SC2016
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Codename: bookworm' 2>/dev/null | head -1) || true
mirror=${SILHOUETTE_DEBIAN_MIRROR:-$mirror}

cache=$SILHOUETTE_KIND/debian-packages
mkdir -p "$cache"
rm -rf "$root"
say "unpacking Debian from ${mirror:-the default mirror}"
debootstrap --variant=minbase --cache-dir="$cache" --include="$packages" bookworm "$root" ${mirror:+"$mirror"} >"$SILHOUETTE_KIND/debootstrap.log" ||
    fail "$(tail -3 "$SILHOUETTE_KIND/debootstrap.log"); SILHOUETTE_DEBIAN_MIRROR names another mirror"
rm -rf "$root"/var/cache/apt/* "$root"/var/lib/apt/lists/*
