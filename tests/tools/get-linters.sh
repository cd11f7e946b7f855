#!/bin/sh
# Links cargo-deny, actionlint and shellcheck into a folder: get-linters.sh FOLDER
#
# Each comes from the PATH, else from conda-forge if micromamba is there, else from its language's or the system's packages.
set -eu

folder=$1
installed=$(dirname "$folder")/installed
cd "$(dirname "$0")"
mkdir -p "$folder"

# get PROGRAM VERSION
get() {
    [ ! -x "$folder/$1" ] || return 0
    if ! found=$(command -v "$1"); then
        echo "lint: installing $1" >&2
        prefix=$installed/$1
        found=$prefix/bin/$1
        rm -rf "$prefix"
        if command -v micromamba >/dev/null; then
            micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$1=$2" >&2
        else
            case $1 in
            cargo-deny) cargo install --locked --root "$prefix" "cargo-deny@$2" ;;
            actionlint) ./setup.sh go && GOBIN=$prefix/bin go install "github.com/rhysd/actionlint/cmd/actionlint@v$2" ;;
            shellcheck) ./setup.sh shellcheck && found=$(command -v shellcheck) ;;
            esac
        fi
    fi
    ln -sf "$found" "$folder/$1"
}

get cargo-deny 0.19.0
get actionlint 1.7.12
get shellcheck 0.11.0
