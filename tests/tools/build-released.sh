#!/bin/sh
# Builds programs of a released version from the Git history: build-released.sh [--optimised] COMMIT FOLDER PROGRAM...
#
# The release is compiled with today's development profile and in today's build folder, so it shares every dependency whose
# version and features are the same. Its programs go to FOLDER, and do not replace today's. With --optimised, it is
# compiled as `make build` would: with its own release profile, so that a change of that profile shows in benchmarks.
set -eu

fail() {
    echo "released: $1" >&2
    exit 1
}

profile=debug
if [ "${1:-}" = --optimised ]; then
    profile=release
    shift
fi
[ $# -ge 3 ] || fail 'usage: build-released.sh [--optimised] COMMIT FOLDER PROGRAM...'
commit=$1
mkdir -p "$2"
output=$(cd "$2" && pwd)
shift 2
cd "$(dirname "$0")/../.."

git cat-file -e "$commit^{commit}" 2>/dev/null ||
    fail "this clone does not have commit $commit; get the whole history with: git fetch --unshallow"

work=$(mktemp -d "$output/build.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
mkdir "$work/source"
git archive "$commit" | tar -xf - -C "$work/source"

# Cargo tells the crates of the two workspaces apart by their versions.
[ "$(grep '^version = ' Cargo.toml)" != "$(grep '^version = ' "$work/source/Cargo.toml")" ] ||
    fail "commit $commit has the version of this checkout; raise the version in Cargo.toml first"

# With other settings, Cargo would compile the dependencies again.
rm -rf "$work/source/.cargo"
cp -Rp .cargo "$work/source/"

# Today's development profile, less the crates that the release does not have.
awk 'FNR == NR { if ($1 == "name") crates[substr($3, 2, length($3) - 2)]; next }
    /^\[/ { wanted = /^\[profile\.dev[].]/ }
    wanted && ($3 != "{" || $1 == "\"*\"" || $1 in crates)' "$work/source/Cargo.lock" Cargo.toml >"$work/profile.toml"
cat >"$work/overrides.toml" <<'END'
[profile.dev]
debug = false
incremental = false

# A release runs without debug assertions.
[profile.dev.package]
silhouette-client.debug-assertions = false
silhouette-okvs.debug-assertions = false
silhouette-pir.debug-assertions = false
silhouette-server.debug-assertions = false
END

rocksdb_version() {
    awk 'previous == "name = \"librocksdb-sys\"" { print } { previous = $0 }' "$1"
}

# RocksDB takes longer to compile than all the rest, and Cargo shares it only if its build dependencies are the same too.
if [ $profile = debug ] && [ -z "${ROCKSDB_LIB_DIR:-}" ] &&
    [ "$(rocksdb_version Cargo.lock)" = "$(rocksdb_version "$work/source/Cargo.lock")" ]; then
    cargo build --locked --package silhouette-server --message-format json-render-diagnostics >"$work/messages"
    ROCKSDB_LIB_DIR=$(sed -n '/"build-script-executed","package_id":"[^"]*librocksdb-sys/ s/.*"out_dir":"\([^"]*\)".*/\1/p' "$work/messages")
    [ -f "$ROCKSDB_LIB_DIR/librocksdb.a" ] || fail "cannot find the RocksDB of today's server"
    export ROCKSDB_LIB_DIR ROCKSDB_STATIC=1
    # A profile of its own gives this build a folder of its own. Otherwise it could replace the one with the library.
    echo 'librocksdb-sys.opt-level = "z"' >>"$work/overrides.toml"
fi

CARGO_BUILD_BUILD_DIR=$(cargo metadata --no-deps --format-version 1 | sed 's/.*"build_directory":"\([^"]*\)".*/\1/')
export CARGO_BUILD_BUILD_DIR CARGO_TARGET_DIR="$work/target"
cd "$work/source"
# shellcheck disable=SC2046 # Two words per program.
if [ $profile = release ]; then
    cargo build --locked --release $(xargs printf ' --package %s' <deploy/programs) \
        --no-default-features --features silhouette-graph/cli $(printf -- '--bin %s ' "$@")
else
    # Selecting the whole workspace gives most dependencies the features that they have today.
    cargo build --locked --config "$work/profile.toml" --config "$work/overrides.toml" --workspace $(printf -- '--bin %s ' "$@")
fi
for program; do
    # Renamed last, so that make never finds half a program.
    cp "$work/target/$profile/$program" "$work/$program"
    mv "$work/$program" "$output/"
done
echo "released: $output now has $*" >&2
