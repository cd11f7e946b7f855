#!/usr/bin/env bash
# Builds the programs of a Kubernetes from Go modules, where no image registry and no download site is reachable:
# build-programs.sh FOLDER [SET...], the sets of programs/list that are named, or all of them.
#
# Versions are those of versions.env, everything in them is fixed by the go.mod and go.sum of each folder in programs/.
# On two cores about 8 minutes for `control-plane`, 12 for all; a second where all is built already.
set -euo pipefail

output=$1
shift
mkdir -p "$output"
output=$(cd "$output" && pwd)
cd "$(dirname "$0")"
. ./programs.sh
. ../tests/tools/go-toolchain.sh

# Programs that are built as part of another module do not know their version. They would report v0.0.0, and clients
# would treat them as very old.
linker_flags() {
    local version major minor
    version=$(version_of "$1")
    IFS=. read -r major minor _ <<<"$version"
    case $1 in
    kubernetes)
        echo "-X k8s.io/component-base/version.gitVersion=v$version" \
            "-X k8s.io/component-base/version.gitMajor=$major -X k8s.io/component-base/version.gitMinor=$minor" \
            "-X k8s.io/client-go/pkg/version.gitVersion=v$version"
        ;;
    containerd) echo "-X github.com/containerd/containerd/v2/version.Version=v$version" ;;
    helm) echo "-X helm.sh/helm/v4/internal/version.version=v$version" ;;
    helm-docs) echo "-X main.version=$version" ;;
    esac
}

# expect FOLDER PACKAGE: its go.mod says the same as versions.env.
expect() {
    local module found
    read -r module found < <(enter_module "$1" && go list -f '{{.Module.Path}} {{.Module.Version}}' "$2")
    if [ "$found" != "v$(version_of "$1")" ]; then
        echo "kind: programs/$1/go.mod has $module $found, versions.env has v$(version_of "$1"); run kind/pin-programs.sh $1" >&2
        exit 1
    fi
}

# build PROGRAM FOLDER PACKAGE: a folder of programs/, and one of its packages.
build() {
    local program=$1 folder=$2 package=$3 flags made_of total
    flags="-s -w $(linker_flags "$folder")"
    # Its inputs are recorded beside it, so that another version, checksum or flag causes a rebuild.
    made_of=$({ echo "$package $(version_of "$folder") $flags $platform"; cat programs/go.* "programs/$folder"/go.*; } | sha256sum)
    if [ -x "$output/$program" ] && [ "$made_of" = "$(cat "$output/.$program.made-of" 2>/dev/null)" ]; then
        return
    fi
    expect "$folder" "$package"
    echo "kind: building $program" >&2
    (
        enter_module "$folder"
        total=$(go list -deps "$package" | wc -l)
        # Use a temporary name, so that an interrupted build leaves no partial program.
        go build -v -ldflags "$flags" -o "$output/.$program.part" "$package" 2>&1 |
            awk -v program="$program" -v total="$total" '
                / |:/ { print; next }
                { count++ }
                count % 200 == 0 { print "kind: " program ": compiled " count " of at most " total " packages" }' >&2
    )
    mv "$output/.$program.part" "$output/$program"
    printf '%s' "$made_of" >"$output/.$program.made-of"
}

platform=$(go env GOOS GOARCH | tr '\n' ' ')
while read -r program folder package _; do
    build "$program" "$folder" "$package" </dev/null
done < <(programs_of "$@")
