#!/usr/bin/env bash
# Collects the files that the image adds to its base: assemble.sh PROGRAMS BASE_ROOT OUTPUT BASE_NAME REVISION.
# The first three are folders. It runs on Linux: in the Dockerfile, or on the machine that compiled the programs.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
[ $# = 5 ] || fail "usage: assemble.sh PROGRAMS BASE_ROOT OUTPUT BASE_NAME REVISION"
compiled=$1 base_root=$2 output=$3 base=$4 revision=$5
export LC_ALL=C

check_architecture() {
    local found
    found=$(readelf --file-header "$1" | sed -n 's/.*Machine:.*X86-64/amd64/p; s/.*Machine:.*AArch64/arm64/p')
    [ "$found" = "$architecture" ] || fail "$1 is not a program for $architecture"
}

# A program that was linked against a newer C or C++ library than the base has would not start.
check_symbol_versions() {
    local library symbol_version
    readelf --version-info --wide "$1" |
        awk '$4 == "File:" { library = $5 } library && $2 == "Name:" && $5 != "WEAK" { print library, $3 }' |
        while read -r library symbol_version; do
            grep -rqwF --include "$library*" "$symbol_version" "$base_root" ||
                fail "$1 needs $library with $symbol_version, which $base lacks; choose a newer base, or compile on an older system"
        done
}

mkdir -p "$output"/{data,usr/local/bin,usr/share/{doc/silhouette,sbom}}
for program in "${programs[@]}"; do
    [ -f "$compiled/$program" ] || fail "$program is not in $compiled"
    check_architecture "$compiled/$program"
    check_symbol_versions "$compiled/$program"
    if [ "$architecture" = "$native" ]; then
        strip -o "$output/usr/local/bin/$program" "$compiled/$program"
    else
        cp "$compiled/$program" "$output/usr/local/bin/"
    fi
done
cp "$checkout/LICENSE" "$output/usr/share/doc/silhouette/copyright"
"$scripts/sbom.sh" "$base_root" "$base" "$revision" >"$output/usr/share/sbom/silhouette.cdx.json"

# Neither the umask nor the time of the build shows in the image.
chmod -R u=rwX,go=rX "$output"
chmod 755 "$output"/usr/local/bin/*
find "$output" -exec touch --date "@$SOURCE_DATE_EPOCH" {} +
