#!/bin/sh
# Runs a Cargo command for 64-bit ARM Linux, on another Linux machine: on-arm.sh COMMAND ARGUMENT...
#
# A cross compiler builds, and qemu runs the tests. QEMU_CPU names the processor to emulate.
set -eu

target=aarch64-unknown-linux-gnu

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
tools/setup.sh aarch64-linux-gnu-g++ qemu-aarch64

export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
# qemu's default processor authenticates pointers, which is very slow to emulate. This one does not, and has dot products.
export QEMU_CPU="${QEMU_CPU:-neoverse-n1}"
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER="qemu-aarch64 -L /usr/aarch64-linux-gnu"
# RocksDB goes through the same script as in .cargo/config.toml.
# shellcheck disable=SC2016 # env expands it.
export TARGET_CXX='env -S${ROCKSDB_CXX}' CXX=aarch64-linux-gnu-g++ TARGET_CC=aarch64-linux-gnu-gcc
exec tools/cargo-for.sh $target "$command" "$@"
