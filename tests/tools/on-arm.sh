#!/bin/sh
# Runs a Cargo command for 64-bit ARM Linux, on another Linux machine: on-arm.sh COMMAND ARGUMENT...
#
# A cross compiler builds, and qemu runs the tests. Rust's library for ARM comes from the installed Rust if it has one, else
# from conda-forge if micromamba is there, else from rustup.
set -eu

target=aarch64-unknown-linux-gnu
# The newest Rust for which conda-forge has that library.
conda_rust=1.94.0

cd "$(dirname "$0")/../.."
command=$1
shift
if [ "$(rustc --print host-tuple)" = $target ]; then
    exec cargo "$command" --locked "$@"
fi
if [ "$(uname)" != Linux ]; then
    echo "arm: cross-compiling for ARM Linux needs a Linux machine" >&2
    exit 1
fi
tests/tools/setup.sh aarch64-linux-gnu-g++ qemu-aarch64

if [ ! -d "$(rustc --print target-libdir --target $target)" ]; then
    if command -v micromamba >/dev/null; then
        rust=$HOME/.cache/silhouette/rust-$conda_rust-arm
        if [ ! -e "$rust/complete" ]; then
            echo "arm: installing Rust $conda_rust from conda-forge" >&2
            rm -rf "$rust"
            # Without dependencies, which are conda's own C compilers.
            micromamba create --yes --quiet --prefix "$rust" --override-channels --channel conda-forge --no-deps \
                rust=$conda_rust "rust-std-$(rustc --print host-tuple)=$conda_rust" rust-std-$target=$conda_rust >&2
            touch "$rust/complete"
        fi
        PATH=$rust/bin:$PATH
        set -- --ignore-rust-version "$@"
    else
        rustup target add $target
    fi
fi

# A folder of its own, since the compiler may be another.
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-target}/arm"
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
# qemu's default processor authenticates pointers, which is very slow to emulate.
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER="qemu-aarch64 -cpu cortex-a72 -L /usr/aarch64-linux-gnu"
# RocksDB goes through the same script as in .cargo/config.toml.
# shellcheck disable=SC2016 # env expands it.
export TARGET_CXX='env -S${ROCKSDB_CXX}' CXX=aarch64-linux-gnu-g++ TARGET_CC=aarch64-linux-gnu-gcc
exec cargo "$command" --locked --target $target "$@"
