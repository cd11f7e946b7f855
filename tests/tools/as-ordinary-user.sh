#!/bin/sh
# Runs one system test as the user nobody, and again as root only if it was skipped: as-ordinary-user.sh PROGRAM ARGUMENT...
#
# CI runs as root, and would otherwise miss a test that fails for everyone else. nextest calls this for each test.
set -eu

# `make test` leaves out the long tests.
case " $* " in *long::* | *' --list '*) exec "$@" ;; esac

if [ "$1" != --in-own-mounts ]; then
    skipped=$(mktemp)
    trap 'rm -f "$skipped"' EXIT
    chown nobody "$skipped"
    SILHOUETTE_SKIPPED=$skipped SILHOUETTE_REQUIRE_ALL='' unshare --mount "$0" --in-own-mounts "$@"
    [ ! -s "$skipped" ] || "$@"
    exit
fi
shift

# Other users may not enter root's home folder. So this test sees an empty one instead, with only the folders that it needs.
checkout=$(cd "$(dirname "$0")/../.." && pwd)
here=$PWD
cd "$HOME"
mount -t tmpfs tmpfs "$HOME"
for folder in "$checkout" "${1%/build/*}" "${CARGO_HOME:-$HOME/.cargo}" "${RUSTUP_HOME:-$HOME/.rustup}"; do
    # The shell is still in the real home folder, so a relative path reaches what the new mount hides.
    below_home=${folder#"$HOME"/}
    if [ "$below_home" != "$folder" ] && [ -d "$below_home" ]; then
        mkdir -p "$folder"
        mount --no-canonicalize --bind "./$below_home" "$folder"
    fi
done
cd "$here"
setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@"
