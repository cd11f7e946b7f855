#!/bin/sh
# Prints the names of all property tests: those that take arguments, which only `proptest!` allows, or that make a TestRunner.
set -eu
cd "$(dirname "$0")/../.."

# shellcheck disable=SC2016 # The variables are awk's.
git grep --untracked -l silhouette_fuzz -- '*.rs' | xargs awk '
    $1 ~ /^#\[(tokio::)?test/ { is_test = 1 }
    is_test && match($0, /fn [a-z0-9_]+/) {
        is_test = 0
        name = substr($0, RSTART + 3, RLENGTH - 3)
        if (!index($0, name "()")) print name
    }
    /TestRunner::new/ { print name }' | sort -u
