#!/usr/bin/env bash
# Assembles the image for amd64 and arm64, and checks what a machine of each kind would pull. The programs of the other
# architecture are stand-ins: empty object files, which nothing runs.
set -euo pipefail
cd "$(dirname "$0")"
. ./place.sh

other=$([ "$native" = amd64 ] && echo arm64 || echo amd64)
declare -A machine=([amd64]=X86-64 [arm64]=AArch64)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

if ./build.sh --arch "$other" "$CARGO_TARGET_DIR/release" silhouette:stand-in 2>"$scratch/refusal"; then
    fail "programs for $native were accepted for $other"
fi
grep -q "not a program for $other" "$scratch/refusal" || fail "$(cat "$scratch/refusal")"

for program in "${programs[@]}"; do clang-19 --target="$other-linux-gnu" -c -x c /dev/null -o "$scratch/$program"; done
./build.sh --arch "$other" "$scratch" silhouette:stand-in
./list.sh "oci:$scratch/list" "silhouette:$(version)" silhouette:stand-in

for pulled in amd64 arm64; do
    root=$scratch/$pulled
    skopeo --override-arch $pulled copy --quiet "oci:$scratch/list" "dir:$root"
    for layer in $(jq -r '.layers[].digest' "$root/manifest.json"); do tar -C "$root" -xf "$root/${layer#*:}"; done
    for file in "${programs[@]/#/$root/usr/local/bin/}" "$(find "$root" -name libc.so.6)"; do
        [[ $(LC_ALL=C readelf --file-header "$file") = *"${machine[$pulled]}"* ]] || fail "$pulled gets a foreign ${file#"$root"}"
    done
done
say "amd64 and arm64 each get their own programs and libraries"
