#!/bin/sh
# Runs the Python examples of a release's manual with today's package and nodes: check-released-python.sh COMMIT PYTHON
#
# The release's other tests stay out, since they also use names that its manual does not show.
set -eu

[ $# -eq 2 ] || { echo 'usage: check-released-python.sh COMMIT PYTHON' >&2; exit 2; }
cd "$(dirname "$0")/../.."
CARGO_TARGET_DIR=$(tools/target-folder.sh)
export CARGO_TARGET_DIR

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
# Without the release's pyproject.toml, which turns warnings into errors: its examples may get new warnings.
git archive "$1" docs deploy/examples graph/examples python/README.md python/tests | tar -xf - -C "$copy"
# These start the nodes, and use the package's internals for that.
cp python/tests/conftest.py python/tests/nodes.py "$copy/python/tests"
cd "$copy/python"
# A test of 0.10 lists the rounds that are left, and a step no longer has a second one for its public numbers.
sed -i.released 's/for kind in ("-public", "")/for kind in ("",)/' tests/test_shortest_paths.py
# The docstrings would be today's.
"$2" -m pytest --timeout 600 -k 'not test_docstrings' tests/test_examples.py tests/test_shortest_paths.py
