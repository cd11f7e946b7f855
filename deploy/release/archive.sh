#!/usr/bin/env bash
# Packs this system's archive of a release: archive.sh PROGRAMS OUTPUT. Both are folders.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
[ $# = 2 ] || fail "usage: archive.sh PROGRAMS OUTPUT"
compiled=$1 output=$2
folder=$scratch/$archive

umask 022
mkdir -p "$folder/bin" "$folder/share/man/man1"
for program in "${programs[@]}"; do
    [ "$("$compiled/$program" --version)" = "$program $version" ] || fail "$compiled has no $program $version; run make build"
    strip -o "$folder/bin/$program" "$compiled/$program"
done
install -m 755 "$checkout/operator/kubectl-silhouette" "$folder/bin"
install -m 644 "$checkout"/{CHANGELOG.md,LICENSE} "$folder"
"$compiled/silhouettectl" man --dir "$folder/share/man/man1" >/dev/null
cp -R "$checkout"/deploy/{hosting,systemd} "$folder"

owner=(--uid 0 --gid 0)
[[ $(tar --version) != *GNU* ]] || owner=(--owner 0 --group 0)
# Without the variable, macOS adds a hidden file for each file's attributes.
COPYFILE_DISABLE=1 tar -C "$scratch" "${owner[@]}" --numeric-owner -czf "$output/$archive.tar.gz" "$archive"
