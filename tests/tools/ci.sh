#!/usr/bin/env bash
# The order of `make ci`. A target's output appears when it has ended, and that of failed targets comes last. Then a table
# shows each target's times; the processor time leaves out kind's containers.
set -euo pipefail
cd "$(dirname "$0")/../.."

# timed TARGET [OPTION...]: makes it, and adds a row to the table.
timed() {
    local log=$results/$1.log TIMEFORMAT
    TIMEFORMAT="$1 $(($(date +%s) - begun)) %0R %0U %0S"
    echo "ci: make $1"
    if { time make --no-print-directory "$@" >"$log" 2>&1; } 2>>"$results/times"; then
        flock "$results" cat "$log"
    else
        echo "ci: make $1 failed; its output follows at the end"
        echo "$1" >>"$results/failed"
        return 1
    fi
}

# each TARGET...: makes them in turn, even if some fail.
each() {
    for target; do timed "$target" || true; done
}

on_kind() {
    timed kind-image
    timed test-kind --assume-old=kind-image
    timed test-image --assume-old=debug-image
}

report() {
    local failed
    failed=$(xargs <"$results/failed")
    for target in $failed; do cat "$results/$target.log"; done
    printf '\n%-20s %8s %8s %8s %8s\n' seconds start elapsed user system
    sort -s -n -k 2,2 "$results/times" | awk '{ printf "%-20s %8d %8d %8d %8d\n", $1, $2, $3, $4, $5 }'
    printf '%-20s %8d %8d\n' 'make ci' 0 $SECONDS
    [ -z "$failed" ] || echo "ci: these targets failed: $failed" >&2
    rm -r "$results"
}

if [ "${1:-}" = on-kind ]; then
    results=$2 begun=$3
    on_kind
    exit
fi

results=$(mktemp -d) begun=$(date +%s)
touch "$results/times" "$results/failed"
trap report EXIT

timed test-programs
timed test-tools

# Tests with Kubernetes mostly wait, so three lanes run at once. Cargo locks the target directory while it compiles, and so
# the targets that still compile share a lane. The lanes form a pipeline, since Ctrl-C would not stop background jobs.
exec 3>&1
# shellcheck disable=SC2259,SC2260 # Nothing flows through the pipeline.
kind/cluster.sh during tests/tools/ci.sh on-kind "$results" "$begun" </dev/null >&3 |
    each system test-released test-documentation </dev/null >&3 |
    each test-api-server test-charts unit python lint test-constant-time test-arm </dev/null
[ ! -s "$results/failed" ]
