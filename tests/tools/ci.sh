#!/usr/bin/env bash
# The order of `make ci`. It ends with a table of each target's time; the processor time leaves out kind's containers.
set -euo pipefail
cd "$(dirname "$0")/../.."

# timed TARGET [OPTION...]: makes it, and adds a row to the table.
timed() {
    local TIMEFORMAT="$1 %0R %0U %0S"
    { time make --no-print-directory "$@" 2>&3; } 3>&2 2>>"$results/times"
}

# None of these has a time limit. They leave one core to the cluster.
compute() {
    export CARGO_BUILD_JOBS=-1
    for target in lint test-constant-time test-arm; do
        timed $target || echo $target >>"$results/failed"
    done
}

# The tests on kind mostly wait, so other work runs beside them. It begins only once they are compiled, since Clippy
# locks the target directory. Its failure is reported later, so that the cluster is removed all the same.
on_kind() {
    timed kind-image
    # shellcheck disable=SC2259 # A pipeline only to run both at once: Ctrl-C would not stop a background job.
    compute >"$results/output" 2>&1 | timed test-kind --assume-old=kind-image </dev/null
    timed test-image --assume-old=debug-image
}

report() {
    [ ! -e "$results/output" ] || cat "$results/output"
    printf '\n%-20s %8s %8s %8s\n' seconds elapsed user system
    awk '{ printf "%-20s %8d %8d %8d\n", $1, $2, $3, $4 }' "$results/times"
    printf '%-20s %8d\n' 'make ci' $SECONDS
    [ ! -e "$results/failed" ] || echo "ci: these targets failed: $(xargs <"$results/failed")" >&2
    rm -r "$results"
}

if [ "${1:-}" = on-kind ]; then
    results=$2
    on_kind
    exit
fi

results=$(mktemp -d)
trap report EXIT
for target in test-programs unit python system test-documentation test-released test-api-server test-charts; do
    timed $target
done
kind/cluster.sh during tests/tools/ci.sh on-kind "$results"
[ ! -e "$results/failed" ]
