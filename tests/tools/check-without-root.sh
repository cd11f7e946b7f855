#!/bin/sh
# Checks that an ordinary user can build on a machine that has g++, but neither sudo nor any part of LLVM.
# It needs root on Debian or Ubuntu, to imitate that machine in mounts of its own.
set -eu

if [ "${1:-}" != --in-own-mounts ]; then
    scratch=$(mktemp -d)
    trap 'rmdir "$scratch"' EXIT
    unshare --mount "$0" --in-own-mounts "$scratch"
    echo "check-without-root: passed"
    exit
fi
scratch=$2

mount -t tmpfs tmpfs "$scratch"
mkdir "$scratch/changes" "$scratch/work"
mount -t overlay overlay -o "lowerdir=/usr,upperdir=$scratch/changes,workdir=$scratch/work" /usr
rm -rf /usr/bin/sudo /usr/bin/clang* /usr/bin/llvm* /usr/include/clang /usr/lib/clang /usr/lib/llvm* \
    /usr/lib/*-linux-gnu/libclang* /usr/lib/*-linux-gnu/libLLVM* /usr/lib/*-linux-gnu/libz3*

# apt finds only g++ and its dependencies installed. dpkg-query fails for the alternatives among them that are not.
apt-cache depends --recurse --important --installed g++ | grep '^[a-z]' | xargs dpkg-query --status >"$scratch/status" 2>/dev/null || true
mount --bind "$scratch/status" /var/lib/dpkg/status

# With ROCKSDB_LIB_DIR, the build only reads RocksDB's header, which is all that libclang is for.
unset LIBRARY_PATH CLANG_PATH LIBCLANG_PATH
export CARGO_HOME="${CARGO_HOME:-$HOME/.cargo}" RUSTUP_HOME="${RUSTUP_HOME:-$HOME/.rustup}"
export CARGO_TARGET_DIR="$scratch/target" ROCKSDB_LIB_DIR="$scratch"
"$(dirname "$0")/as-ordinary-user.sh" --in-own-mounts env HOME="$scratch/my home" \
    make --eval 'bindings: setup; cargo check --locked --offline --quiet --package librocksdb-sys' bindings
