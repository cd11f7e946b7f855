#!/usr/bin/env bash
# Prints the image's bill of materials as CycloneDX 1.5: sbom.sh BASE_ROOT BASE_NAME REVISION.
#
# It lists the crates that the programs are linked with, with their features, and the Debian packages of the base, whose
# files are in BASE_ROOT. The usual tools for Cargo do not know the base, and write one file per crate.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
base_root=$(cd "$1" && pwd) base=$2 revision=$3
cd "$checkout"

lists=$(mktemp -d)
trap 'rm -rf "$lists"' EXIT

target=$(sed 's/amd64/x86_64/; s/arm64/aarch64/' <<<"$architecture")-unknown-linux-gnu

# Name, version and features. Build-time dependencies, such as macros, are not part of a program.
cargo tree --locked --target "$target" "${programs[@]/#/--package=}" --edges normal,no-proc-macro --prefix none --format '{p}|{f}' |
    sed '/^$/d; s/ (\*)$//' | awk -F '[ |]' '{ sub("^v", "", $2); print $1 "\t" $2 "\t" $NF }' | sort -u >"$lists/features"

# Name, version and checksum.
awk -F '"' '/^name = / { name = $2 } /^version = / { version = $2 } /^checksum = / { print name "\t" version "\t" $2 }' \
    Cargo.lock >"$lists/checksums"

# Name, version, architecture and source. Distroless has one file per package, Debian and Ubuntu one for all.
for file in "$base_root"/var/lib/dpkg/{status,status.d/*}; do
    [[ -f $file && $file != *.md5sums ]] || continue
    cat "$file"
    printf '\n\n'
done | awk -v OFS='\t' '
    /^[A-Z][A-Za-z-]*: / { field[$1] = $2 }
    /^$/ && ("Package:" in field) {
        print field["Package:"], field["Version:"], field["Architecture:"], field[("Source:" in field) ? "Source:" : "Package:"]
        split("", field)
    }' | LC_ALL=C sort >"$lists/packages"
[ -s "$lists/packages" ] || say "$base lists no Debian packages, so the bill of materials has only the crates"

# os_release KEY. The file in /etc may be an absolute link, which would lead out of the base.
os_release() {
    local file=$base_root/usr/lib/os-release
    [ -f "$file" ] || file=$base_root/etc/os-release
    [ ! -f "$file" ] || sed -n "s/^$1=//p" "$file" | tr -d '"'
}

cargo metadata --locked --format-version 1 --filter-platform "$target" |
    jq --from-file "$scripts/sbom.jq" \
        --rawfile features "$lists/features" --rawfile checksums "$lists/checksums" --rawfile packages "$lists/packages" \
        --arg programs "${programs[*]}" --arg version "$version" --arg revision "$revision" --arg base "$base" \
        --arg system "$(os_release ID)" --arg release "$(os_release VERSION_ID)" \
        --arg time "$(date --utc --date "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)"
