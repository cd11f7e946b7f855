#!/usr/bin/env bash
# Regenerates go.mod and go.sum of folders in programs/ for the versions of versions.env: pin-programs.sh [FOLDER...],
# or of all. Run it after raising a version, or naming another program in programs/list.
set -euo pipefail
cd "$(dirname "$0")"
. ./programs.sh
. ../tests/tools/go-toolchain.sh
# It is these files that are written here.
export GOFLAGS=-mod=mod GOWORK=off

# Kubernetes takes its own libraries from folders beside it, which no module has; they are published, too, with a major
# version of 0.
pin_kubernetes() {
    local source library
    go mod edit -require="k8s.io/kubernetes@v$KUBERNETES_VERSION"
    source=$(go mod download -json "k8s.io/kubernetes@v$KUBERNETES_VERSION" | sed -n 's/^\t"Dir": "\(.*\)",$/\1/p')
    grep -oE 'k8s\.io/[a-z-]+ => \./staging' "$source/go.mod" | cut -d' ' -f1 | while read -r library; do
        go mod edit -replace="$library=$library@v0.${KUBERNETES_VERSION#*.}"
    done
}

# pin FOLDER: a module of its own for each.
pin() {
    local folder=$1 packages package
    mapfile -t packages < <(programs_of | awk -v folder="$folder" '$2 == folder { print $3 }')
    mkdir -p "programs/$folder"
    cd "programs/$folder"
    rm -f go.mod go.sum
    go mod init "silhouette.dev/kind/$folder"
    if [ "$folder" = kubernetes ]; then
        pin_kubernetes
        for package in "${packages[@]}"; do go mod edit -tool="$package"; done
    else
        for package in "${packages[@]}"; do go get -tool "$package@v$(version_of "$folder")"; done
    fi
    go mod tidy
}

if [ $# = 0 ]; then
    mapfile -t folders < <(programs_of | awk '{ print $2 }' | sort -u)
    set -- "${folders[@]}"
fi
for folder; do (pin "$folder"); done

# Checksums of dependencies that only the workspace as a whole has.
rm -f programs/go.work.sum
(cd programs && GOFLAGS='' GOWORK='' go list -deps tool >/dev/null)
