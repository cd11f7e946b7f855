#!/usr/bin/env python3
"""Checks that the usual Cargo commands compile no third-party crate twice; see common/features.

It compares Cargo's plans for the commands, and compiles nothing. Printing a plan is an unstable option of Cargo.
"""

import json
import os
import subprocess
import sys
from collections import defaultdict

WHOLE = "test --workspace"
PARTS = [
    "build --package silhouette-demo --package silhouette-server --package silhouettectl",
    "build --workspace --bins --examples",
    "build --package silhouette-python --features workspace-features",
    "test --workspace --exclude silhouette-tests",
    "test --package silhouette-client",
    "test --package silhouette-graph",
    "test --package silhouette-operator",
    "test --package silhouette-server",
    "test --package silhouettectl",
]


def libraries(command: str) -> dict[tuple[str, bool], set[str]]:
    """Returns the features of each third-party library, by its name and by whether it runs during the build."""
    arguments = ["cargo", *command.split(), "--locked", "--unit-graph", "-Zunstable-options"]
    plan = json.loads(subprocess.check_output(arguments, env={**os.environ, "RUSTC_BOOTSTRAP": "1"}))
    features: dict[tuple[str, bool], set[str]] = defaultdict(set)
    pending, seen = [(root, False) for root in plan["roots"]], set()
    while pending:
        index, for_build = step = pending.pop()
        if step in seen:
            continue
        seen.add(step)
        unit = plan["units"][index]
        for_build = for_build or unit["target"]["kind"][0] in ("custom-build", "proc-macro")
        if unit["pkg_id"].startswith("registry") and unit["target"]["kind"] != ["custom-build"]:
            features[unit["pkg_id"].split("#")[-1], for_build].update(unit["features"])
        pending += [(dependency["index"], for_build) for dependency in unit["dependencies"]]
    return features


def main() -> None:
    """Lists the features that a part lacks, and fails if there are any."""
    whole = libraries(WHOLE)
    missing = set()
    for part in PARTS:
        for (name, for_build), features in libraries(part).items():
            if lacking := whole[name, for_build] - features:
                table = "build-dependencies" if for_build else "dependencies"
                missing.add(f"  [{table}] {name}: {', '.join(sorted(lacking))}")
    if missing:
        sys.exit("\n".join(["error: add these features to common/features/Cargo.toml:", *sorted(missing)]))


if __name__ == "__main__":
    main()
