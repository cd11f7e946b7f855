#!/usr/bin/env bash
# The order of `make ci` and `make ci-full`: lanes.sh PART..., where the parts are first-tier, extras and kind.
#
# A target's output appears once it has passed; that of the others comes last. Then a table shows
# each target's times. The processor time leaves out Kubernetes' own programs and all that runs on kind.
set -euo pipefail
cd "$(dirname "$0")/.."

# show NAME: prints the output of a step that has passed. Only the other steps keep their logs.
show() {
    flock "$results" cat "$results/$1.log"
    rm "$results/$1.log"
}

# timed TARGET [OPTION...]: makes it, and adds a row to the table.
timed() {
    local TIMEFORMAT
    TIMEFORMAT="$1 $(($(date +%s) - begun)) %0R %0U %0S"
    echo "ci: make $1, with its output in $results/$1.log"
    if ! { time make --no-print-directory "$@" >"$results/$1.log" 2>&1; } 2>>"$results/times"; then
        echo "ci: make $1 failed; its output follows at the end"
        return 1
    fi
    show "$1"
}

# each TARGET...: makes them in turn, even if some fail. It skips prerequisites that an earlier stage has made.
each() {
    local target status=0
    for target; do timed "$target" "${made[@]/#/--assume-old=}" || status=1; done
    return $status
}

# stage 'TARGET...' 'TARGET...': runs two lanes at once. They form a pipeline, since Ctrl-C would not stop background jobs.
# shellcheck disable=SC2086,SC2206,SC2259,SC2260 # One word per target, and nothing flows through the pipeline.
stage() {
    { each $1 </dev/null >&3 | each $2 </dev/null; } 3>&1 || status=1
    made+=($1 $2)
}

run_first_tier() {
    timed test-tools
    timed test-programs
    made+=(python-environment)
    # Everything else that compiles comes next, since a compiler would starve the nodes of a test. Cargo locks its target
    # directory, so the second lane has the targets with directories of their own.
    stage 'released-programs doctests python-package lint' 'web lint-browser test-scripts'
    # Many of these tests mostly wait.
    stage 'system-without-year test-documentation' 'test-api-server test-charts unit test-released demo python'
    make --no-print-directory slowest-tests
}

run_extras() {
    # Both lanes need these, and must not fetch or build them at the same time.
    each setup python-environment programs released-programs python-package web </dev/null || status=1
    made+=(python-environment programs released-programs python-package web)
    stage extra-lint 'extra-arm extra-constant-time extra-site extra-without-root'
    stage 'extra-year extra-browser extra-second-reader' 'extra-proxies extra-rust-examples extra-released-python extra-go'
    each extra-hosting extra-extension </dev/null || status=1
}

# kind runs alone. Beside the lanes, its API server can get so little processor time that it fails its probes and restarts.
run_kind() {
    timed kind-programs
    echo "ci: starting kind, with its output in $results/kind.log"
    kind/cluster.sh during .ci/lanes.sh on-kind "$results" "$begun" 2>"$results/kind.log"
    show kind
}

on_kind() {
    timed kind-image
    timed test-kind --assume-old=kind-image
    timed test-image --assume-old=debug-image
}

report() {
    local log failed=
    shopt -s nullglob
    for log in "$results"/*.log; do
        cat "$log"
        failed+=" $(basename "$log" .log)"
    done
    printf '\n%-22s %8s %8s %8s %8s\n' seconds start elapsed user system
    sort -s -n -k 2,2 "$results/times" | awk '{ printf "%-22s %8d %8d %8d %8d\n", $1, $2, $3, $4, $5 }'
    printf '%-22s %8d %8d\n' total 0 $SECONDS
    if [ -n "$failed" ]; then
        tail --verbose --lines 5 "$results"/*.log
        echo "ci: these failed or were interrupted:$failed" >&2
    fi
    rm -r "$results"
}

if [ "${1:-}" = on-kind ]; then
    results=$2 begun=$3
    on_kind
    exit
fi

results=$(mktemp -d) begun=$(date +%s)
touch "$results/times"
trap report EXIT
# When a run is stopped, make passes the signal on, and a second one would end the shell before its report.
trap 'exit 143' TERM

status=0 made=()
for part; do
    case $part in
    first-tier) run_first_tier ;;
    extras) run_extras ;;
    kind) run_kind </dev/null ;;
    *)
        echo "ci: there is no part $part" >&2
        exit 2
        ;;
    esac
done
[ $status = 0 ]
