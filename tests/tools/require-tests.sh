#!/usr/bin/env bash
# Runs a Cargo command that selects tests by name, and fails unless one passed: require-tests.sh COMMAND...
#
# Cargo itself succeeds if a test was renamed or ignored, and nothing ran.
set -euo pipefail

output=$(mktemp)
trap 'rm -f "$output"' EXIT

"$@" | tee "$output"
if ! grep -q '^test result: ok\. [1-9]' "$output"; then
    echo "error: this command ran no test: $*" >&2
    exit 1
fi
