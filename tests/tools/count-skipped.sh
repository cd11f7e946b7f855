#!/bin/sh
# Runs tests, and then prints how many were skipped and why: count-skipped.sh COMMAND...
#
# Cargo counts a skipped test as passed. So each one adds a line to a file; see tests/harness/src/needs.rs.
set -eu

SILHOUETTE_SKIPPED=$(mktemp)
export SILHOUETTE_SKIPPED
trap 'rm -f "$SILHOUETTE_SKIPPED"' EXIT

status=0
"$@" || status=$?
awk 'END { print "\nSkipped tests: " NR }' "$SILHOUETTE_SKIPPED"
sed 's/^/for lack of /' "$SILHOUETTE_SKIPPED" | sort | uniq -c | sort -rn
# The tests of okvs and pir pass with whichever kernels the processor can run.
for instructions in avx2 avx512_vnni; do
    grep -qsw "$instructions" /proc/cpuinfo || echo "Skipped kernels: those for $instructions, which /proc/cpuinfo does not list"
done
exit $status
