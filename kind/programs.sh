# Source this in kind/: reads programs/list and versions.env.
# shellcheck shell=bash disable=SC2120
. ./versions.env

# programs_of NAME...: the lines of programs/list of these sets or programs; of all where none is named.
programs_of() {
    awk -v names=" $* " '
        !/^#/ && NF == 4 && (names == "  " || index(names, " " $1 " ") || index(names, " " $4 " "))' programs/list
}

# version_of FOLDER: the version that versions.env has for the module in this folder of programs/.
version_of() {
    local variable=${1^^}_VERSION
    variable=${variable//-/_}
    printf '%s' "${!variable}"
}

# enter_module FOLDER: goes to programs/FOLDER. The modules of programs/go.work agree on the versions of what they share, so
# that Kubernetes' libraries compile once for all of them; the others could not, being older.
enter_module() {
    grep -q "\./$1\$" programs/go.work || export GOWORK=off
    cd "programs/$1"
}

# source_of FOLDER MODULE: the folder with the source of a module that programs/FOLDER needs.
source_of() {
    (enter_module "$1" && go mod download "$2" && go list -m -f '{{.Dir}}' "$2")
}
