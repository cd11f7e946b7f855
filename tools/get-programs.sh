#!/usr/bin/env bash
# Links programs of programs/list into a folder, and says where each came from: get-programs.sh FOLDER PROGRAM...
#
# It tries the sources in SILHOUETTE_PROGRAMS_FROM, by default all four in this order:
#   path         a program on the PATH whose version is suitable
#   conda-forge  a pinned package, if micromamba is installed
#   go           a pinned module, built here
#   installer    for the programs that have no such module: cargo install, go install or the system's package
# Programs of one module that are named together come from one source, in one version. See versions.env for the versions.
# SILHOUETTE_PROGRAMS_MAJOR selects the settings of an older major version there, such as HELM_3_CONDA for 3.
set -euo pipefail

say() { echo "programs: $*" >&2; }

fail() {
    say "$*"
    exit 1
}

[ $# -ge 2 ] || fail "usage: get-programs.sh FOLDER PROGRAM..."
mkdir -p "$1" "${SILHOUETTE_PROGRAMS:=$HOME/.cache/silhouette/programs}"
output=$(cd "$1" && pwd)
cache=$(cd "$SILHOUETTE_PROGRAMS" && pwd)
sources=${SILHOUETTE_PROGRAMS_FROM:-path conda-forge go installer}
shift
cd "$(dirname "$0")"
. ./programs.sh

# Marks our folders of links. They may be on the PATH, where they must not count as the user's programs.
MARKER=.silhouette-links

scratch=$cache/scratch.$$
trap 'rm -rf "$scratch"' EXIT

# link FILE: puts it into the output folder. Renaming replaces an old link without a gap, as tests may be using it.
link() {
    ln -sf "$1" "$output/.link.$$"
    mv -f "$output/.link.$$" "$output/${1##*/}"
}

# is_suitable VERSION MINIMUM
is_suitable() {
    [ "${1%%.*}" = "${2%%.*}" ] && printf '%s\n' "$2" "$1" | sort -c -t . -k 2,2n -k 3,3n 2>/dev/null
}

# common_version FOLDER PROGRAM...: their version; fails unless the folder has all of them, in the same version.
common_version() {
    local folder=$1 program versions
    shift
    for program; do [ -f "$folder/$program" ] && [ -x "$folder/$program" ] || return 1; done
    versions=$(for program; do reported_version "$folder/$program" | grep . || echo unknown; done | sort -u)
    [[ $versions != *$'\n'* ]] && echo "$versions"
}

# The sources take MODULE PROGRAM..., and set `version` and `origin` if they could link all the programs.

from_path() {
    local minimum folders folder found program
    minimum=$(setting "$1" MINIMUM)
    shift
    [ -n "$minimum" ] || return 0
    IFS=: read -ra folders <<<"$PATH"
    for folder in "${folders[@]}"; do
        [[ $folder = /* && ! -e $folder/$MARKER && ! $folder -ef $output ]] || continue
        found=$(common_version "$folder" "$@") || continue
        if is_suitable "$found" "$minimum"; then
            for program; do link "$folder/$program"; done
            version=$found origin="from $folder"
            return
        fi
        # Many systems link /bin to /usr/bin.
        [ "$folder/$1" -ef "${refused:-}" ] ||
            say "not using $folder/$1: its version is $found; it must be at least $minimum and below $((${minimum%%.*} + 1)).0"
        refused=$folder/$1
    done
}

# fetch PACKAGE VERSION: makes sure that the cache has the programs of a package from conda-forge.
fetch() {
    local folder=$cache/conda-forge/$1-$2
    [ ! -d "$folder" ] || return 0
    command -v micromamba >/dev/null || return 1
    say "fetching $1 $2 from conda-forge"
    rm -rf "$scratch"
    mkdir -p "$cache/conda-forge"
    # These programs need nothing but the system's C library.
    if ! CONDA_PKGS_DIRS=$cache/conda-forge/packages micromamba create --yes --quiet --no-deps --prefix "$scratch" \
        --override-channels --channel conda-forge "$1==$2" >&2; then
        say "micromamba could not fetch $1 $2"
        return 1
    fi
    # Only a complete package gets its name. Another run may have been faster.
    [ -d "$folder" ] || mv "$scratch/bin" "$folder"
}

from_conda_forge() {
    local pinned program
    pinned=$(setting "$1" CONDA)
    shift
    [ -n "$pinned" ] || return 0
    for program; do fetch "$(conda_package_of "$program")" "$pinned" || return 0; done
    for program; do link "$cache/conda-forge/$(conda_package_of "$program")-$pinned/$program"; done
    version=$pinned origin="from conda-forge"
}

from_go() {
    local module=$1 program built
    shift
    [ "$(go_package_of "$1")" != - ] || return 0
    for program; do
        built=$(./build-program.sh "$cache/go" "$program")
        link "$built"
    done
    version=$(setting "$module" VERSION) origin="built with Go"
}

from_installer() {
    local installed
    [ "$(go_package_of "$2")" = - ] || return 0
    installed=$(./install-program.sh "$cache/installed" "$2")
    link "$installed"
    version=$(reported_version "$installed") origin="from ${installed%/*}"
}

# get MODULE PROGRAM...
get() {
    local source version='' origin=''
    for source in $sources; do
        "from_${source//-/_}" "$@"
        if [ -n "$origin" ]; then
            say "${*:2} $version, $origin"
            return
        fi
    done
    fail "cannot get ${*:2} from these sources: $sources; add the others to SILHOUETTE_PROGRAMS_FROM"
}

for source in $sources; do
    case $source in
    path | conda-forge | go | installer) ;;
    *) fail "SILHOUETTE_PROGRAMS_FROM names $source; the sources are path, conda-forge, go and installer" ;;
    esac
done
for program; do
    [ -n "$(module_of "$program")" ] || fail "$program is not in tools/programs/list"
done

touch "$output/$MARKER"
for module in $(for program; do module_of "$program"; done | awk '!seen[$0]++'); do
    group=()
    for program; do
        if [ "$(module_of "$program")" = "$module" ]; then group+=("$program"); fi
    done
    get "$module${SILHOUETTE_PROGRAMS_MAJOR:+-$SILHOUETTE_PROGRAMS_MAJOR}" "${group[@]}"
done
