#!/bin/sh
# Generates Go stubs from the proto files, and runs two workers of deploy/examples/go with a real node: check-go-worker.sh FOLDER,
# where FOLDER has Silhouette's programs.
set -eu

PATH=$1:$PATH
cd "$(dirname "$0")/../../deploy/examples/go"
work=$(mktemp -d)
node=
trap '[ -z "$node" ] || { kill $node; wait $node; }; rm -rf "$work"' EXIT

./generate.sh
go vet ./...
go build -o "$work/worker" .

cd "$work"
# An address of its own, so that it disturbs no other test.
host=127.76.$(($$ / 250 % 250)).$(($$ % 250 + 1))
export SILHOUETTECTL_ENDPOINTS="$host:7601"
silhouette-server --dev --data-dir data --client-addr "$host:7601" --peer-addr "$host:7602" --http-addr "$host:7603" 2>log &
node=$!
silhouettectl round list >/dev/null

work_as() { ./worker -endpoint "$SILHOUETTECTL_ENDPOINTS" -workers 2 -worker "$1" >"$1.tsv"; }
echo 'to be or not' | work_as north &
echo 'to be' | work_as south
wait $!
for worker in north south; do
    printf 'be\t2\nnot\t1\nor\t1\nto\t2\n' | diff - "$worker.tsv"
done
silhouettectl round get words-1 south/to --expect 1 >/dev/null

echo 'to be or not to be, "so"' | ./worker -endpoint "$SILHOUETTECTL_ENDPOINTS" -private -round words-2 \
    w0/to w0/be, 'w0/"so"' w0/absent >private.tsv
printf 'w0/to\t2\nw0/be,\t1\nw0/"so"\t1\nw0/absent\t0\n' | diff - private.tsv
silhouettectl round pairs words-2 2>&1 | grep -q ROUND_NOT_PLAIN
echo "go: both workers have the right totals, silhouettectl reads what they published, and private lookups work"
