#!/bin/sh
# Builds server, command line and operator of a released version from the history, for tests beside them:
# build-released.sh COMMIT FOLDER
set -eu

commit=$1
output=$2
cd "$(dirname "$0")/../.."

if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "released: this clone does not have commit $commit; get the whole history: git fetch --unshallow" >&2
    exit 1
fi
compiler=$PWD/.cargo/rocksdb-c++
source=$output/source
rm -rf "$source"
mkdir -p "$source"
git archive "$commit" | tar -x -C "$source"
cd "$source"
# Shared dependencies are compiled once, in this workspace's target folder. The programs go elsewhere, or they would
# replace today's. The test is there for the same reason as in `make build`, and the compiler is the one of
# .cargo/config.toml: with another, Cargo would compile RocksDB again.
CXX='env -S${ROCKSDB_CXX}' ROCKSDB_CXX=$compiler CARGO_BUILD_BUILD_DIR=$CARGO_TARGET_DIR CARGO_TARGET_DIR=$output/target \
    cargo build --release --locked --workspace --bin silhouette-server --bin silhouettectl --bin silhouette-operator \
    --test sizes_tell_nothing
for program in silhouettectl silhouette-server silhouette-operator; do mv "$output/target/release/$program" "$output/"; done
rm -rf "$source" "$output/target"
echo "released: the programs of $commit are in $output" >&2
