#!/bin/sh
# Runs a test on one core, with syncs that stall: stressed.sh PROGRAM ARGUMENT...
#
# `make stress` builds the library, names it in SILHOUETTE_STALL_SYNCS, and has nextest call this for each test.
set -eu

# A container may not have core 0.
core=$(awk -F '[^0-9]+' '/^Cpus_allowed_list/ { print $2 }' /proc/self/status)
LD_PRELOAD=$SILHOUETTE_STALL_SYNCS exec taskset --cpu-list "$core" "$@"
