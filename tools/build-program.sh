#!/usr/bin/env bash
# Builds a program of programs/list with Go, unless it was built before, and prints its path: build-program.sh CACHE PROGRAM
#
# Its version is that of versions.env. The go.mod and go.sum of its module in programs/ pin everything in it. If that folder
# has a main.go, it replaces the program's own.
set -euo pipefail
cache=$1
program=$2
cd "$(dirname "$0")"
. ./programs.sh

module=$(module_of "$program")
package=$(go_package_of "$program")
version=$(setting "$module" VERSION)

# Programs that are built as part of another module do not know their version. They would report v0.0.0, and clients
# would treat them as very old.
version_flags() {
    local major minor
    IFS=. read -r major minor _ <<<"$version"
    case $module in
    kubernetes)
        echo "-X k8s.io/component-base/version.gitVersion=v$version" \
            "-X k8s.io/component-base/version.gitMajor=$major -X k8s.io/component-base/version.gitMinor=$minor" \
            "-X k8s.io/client-go/pkg/version.gitVersion=v$version"
        ;;
    containerd) echo "-X github.com/containerd/containerd/v2/version.Version=v$version" ;;
    helm) echo "-X helm.sh/helm/v4/internal/version.version=v$version" ;;
    helm-docs | grpcurl) echo "-X main.version=$version" ;;
    esac
}

build() {
    local pinned total
    . ./go-toolchain.sh
    enter_module "$module"
    pinned=$(go list -find -f '{{.Module.Version}}' "$package")
    if [ "$pinned" != "v$version" ]; then
        echo "programs: tools/programs/$module/go.mod has $pinned, versions.env has v$version; run tools/pin-programs.sh $module" >&2
        exit 1
    fi
    [ ! -e main.go ] || package=.
    echo "programs: building $program $version with Go" >&2
    total=$(go list -deps "$package" | wc -l | tr -d ' ')
    mkdir -p "${output%/*}"
    # Use a temporary name, so that an interrupted build leaves no partial program.
    trap 'rm -f "$output.$$"' EXIT
    go build -v -ldflags "$flags" -o "$output.$$" "$package" 2>&1 |
        awk -v program="$program" -v total="$total" '
            / |:/ { print; next }
            ++count % 200 == 0 { print "programs: " program ": compiled " count " of at most " total " packages" }' >&2
    mv "$output.$$" "$output"
}

flags="-s -w $(version_flags)"
# The folder is named after the inputs, so that another version, dependency or flag causes a new build.
inputs=$({ echo "$flags"; uname -sm; cat programs/go.* "programs/$module"/*; } | checksum)
output=$cache/$module-$version-$inputs/$program
[ -x "$output" ] || build
echo "$output"
