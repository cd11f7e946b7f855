#!/bin/sh
# Runs the load test, and leaves a flame graph and a heap profile of its leader: profile.sh FOLDER LOAD-TEST...
set -eu

[ $# -ge 2 ] || { echo 'usage: profile.sh FOLDER LOAD-TEST...' >&2; exit 2; }
folder=$1
shift
inferno=$HOME/.cache/silhouette/inferno-0.12.8
[ -x "$inferno/bin/inferno-flamegraph" ] ||
    cargo install --locked --version 0.12.8 --root "$inferno" --bin inferno-collapse-perf --bin inferno-flamegraph inferno

mkdir -p "$folder"
rm -f "$folder"/*.heap "$folder/perf.data"
"$@" --profile "$folder"

cd "$folder"
perf script --no-inline --input perf.data | "$inferno/bin/inferno-collapse-perf" >cpu.txt
"$inferno/bin/inferno-flamegraph" --title "Processor time of the leader" <cpu.txt >cpu.svg
# The allocator numbers its dumps: node.PID.NUMBER.iNUMBER.heap.
last=$(printf '%s\n' node."$(cat leader.pid)".*.heap | sort -t . -k 3 -n | tail -n 1)
[ -f "$last" ] || { echo 'profile: the leader has allocated too little for a heap profile; use more load' >&2; exit 1; }
jeprof --collapsed ../release/silhouette-server "$last" >heap.txt
"$inferno/bin/inferno-flamegraph" --title "Memory in use by the leader" --countname bytes --colors mem <heap.txt >heap.svg
rm ./*.heap leader.pid
echo "profile: open $folder/cpu.svg and $folder/heap.svg in a browser"
