#!/usr/bin/env bash
# Joins silhouette:VERSION and an image of the other architecture, and checks what a machine of each kind would pull. The
# other's programs are stand-ins: empty object files, which nothing runs. Also checks that unsuitable programs are refused.
# It needs Debian or Ubuntu.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
need clang readelf jq skopeo

other=$([ "$native" = amd64 ] && echo arm64 || echo amd64)
declare -A machine=([amd64]=X86-64 [arm64]=AArch64)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# refused MESSAGE: packing the stand-ins for this machine must fail with it.
refused() {
    ! "$scripts/build.sh" --programs "$scratch" silhouette:stand-in 2>"$scratch/refusal" || fail "expected the refusal: $1"
    grep -qF "$1" "$scratch/refusal" || fail "expected the refusal: $1; got: $(cat "$scratch/refusal")"
}

# A program that was linked against a C library of the future.
echo 'GLIBC_2.999 { newer; };' >"$scratch/versions"
echo 'void newer(void) {}' |
    clang -shared -nostdlib -Wl,-soname,libc.so.6,--version-script,"$scratch/versions" -x c - -o "$scratch/libc.so"
echo 'void newer(void); void _start(void) { newer(); }' | clang -nostdlib "$scratch/libc.so" -x c - -o "$scratch/${programs[0]}"
refused "needs libc.so.6 with GLIBC_2.999"

for program in "${programs[@]}"; do clang --target="$other-linux-gnu" -c -x c /dev/null -o "$scratch/$program"; done
refused "not a program for $native"
"$scripts/build.sh" --programs "$scratch" --arch "$other" silhouette:stand-in
"$scripts/list.sh" "oci:$scratch/list" "silhouette:$version" silhouette:stand-in

for pulled in amd64 arm64; do
    root=$scratch/$pulled
    skopeo --override-arch $pulled copy --quiet "oci:$scratch/list" "dir:$root"
    for layer in $(jq -r '.layers[].digest' "$root/manifest.json"); do tar -C "$root" -xf "$root/${layer#*:}"; done
    for file in "${programs[@]/#/$root/usr/local/bin/}" "$(find "$root" -name libc.so.6)"; do
        [[ $(LC_ALL=C readelf --file-header "$file") = *"${machine[$pulled]}"* ]] || fail "$pulled gets a foreign ${file#"$root"}"
    done
done
say "amd64 and arm64 each get their own programs and libraries"
