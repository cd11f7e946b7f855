#!/usr/bin/env bash
# Prints the bill of materials of an image as CycloneDX 1.5: sbom.sh BASE VERSION REVISION.
#
# It lists the crates that the programs are linked with, by Cargo.lock and with the features they are built with, and
# the Debian packages of the base. Tools that write one of crates do not know the base, and write a file for each crate.
set -euo pipefail
base=$1 version=$2 revision=$3
cd "$(dirname "$0")"
. ./place.sh
eval "$(../kind/engine.sh env)"

lists=$(mktemp -d)
container=$(docker create --platform "linux/$architecture" "$base" none)
trap 'docker rm "$container" >/dev/null; rm -rf "$lists"' EXIT

target=$(sed 's/amd64/x86_64/; s/arm64/aarch64/' <<<"$architecture")-unknown-linux-gnu

# Name, version and features. Build-time dependencies, such as macros, are not part of a program.
cargo tree --locked --target "$target" --workspace --edges normal,no-proc-macro --prefix none --format '{p}|{f}' |
    sed 's/ (\*)$//' | awk -F '[ |]' '{ sub("^v", "", $2); print $1 "\t" $2 "\t" $NF }' | sort -u >"$lists/features"

# Name, version and checksum.
awk -F '"' '/^name = / { name = $2 } /^version = / { version = $2 } /^checksum = / { print name "\t" version "\t" $2 }' \
    ../Cargo.lock >"$lists/checksums"

# Name, version, architecture and source, in the format of distroless: one file per package.
docker cp "$container:/var/lib/dpkg/status.d" - | tar -C "$lists" -x
find "$lists/status.d" -type f ! -name '*.md5sums' | LC_ALL=C sort | xargs awk '
    FNR == 1 && NR > 1 { print line() } FNR == 1 { delete field }
    /^[A-Z][A-Za-z-]*: / { name = $1; sub(/:$/, "", name); field[name] = $2 }
    function line() {
        return field["Package"] "\t" field["Version"] "\t" field["Architecture"] "\t" (field["Source"] ? field["Source"] : field["Package"])
    }
    END { print line() }' >"$lists/packages"
release=$(docker cp --follow-link "$container:/etc/os-release" - | tar -xO | sed -n 's/^VERSION_ID="\{0,1\}\([^"]*\)"\{0,1\}$/\1/p')

cargo metadata --locked --format-version 1 --filter-platform "$target" |
    jq --from-file sbom.jq \
        --rawfile features "$lists/features" --rawfile checksums "$lists/checksums" --rawfile packages "$lists/packages" \
        --arg programs "${programs[*]}" --arg version "$version" --arg revision "$revision" --arg base "$base" \
        --arg release "$release" --arg time "$(date --utc --date "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)"
