#!/usr/bin/env bash
# Installs a tool of programs/list from its language's or the system's packages, unless that was done before, and prints
# its path: install-program.sh CACHE PROGRAM
set -euo pipefail
cache=$1
program=$2
cd "$(dirname "$0")"
. ./programs.sh

if [ "$program" = shellcheck ]; then
    ../tools/setup.sh shellcheck >&2
    command -v shellcheck
    exit
fi

version=$(setting "$(module_of "$program")" VERSION)
prefix=$cache/$program-$version
if [ ! -x "$prefix/bin/$program" ]; then
    echo "programs: installing $program $version" >&2
    case $program in
    cargo-deny) cargo install --locked --root "$prefix" "cargo-deny@$version" ;;
    # These compute little, so optimising them would only cost minutes.
    cargo-hakari | cargo-nextest) cargo install --locked --debug --root "$prefix" "$program@$version" ;;
    actionlint)
        . ./go-toolchain.sh
        GOBIN=$prefix/bin go install "github.com/rhysd/actionlint/cmd/actionlint@v$version"
        ;;
    esac >&2
fi
echo "$prefix/bin/$program"
