"""Errors for users who lack a program that the build needs."""

import os
import subprocess
import sys
from pathlib import Path

BACKEND = Path(__file__).parents[1] / "build_backend"


def test_missing_programs_are_named_at_once(tmp_path: Path) -> None:
    program = "import silhouette_build; silhouette_build.get_requires_for_build_wheel()"
    environment = {**os.environ, "PYTHONPATH": str(BACKEND), "PATH": str(tmp_path)}
    environment.pop("CC", None)
    (tmp_path / "cargo").touch(mode=0o755)
    build = subprocess.run(
        [sys.executable, "-c", program], env=environment, capture_output=True, text=True, check=False
    )
    assert build.returncode == 1
    assert build.stderr == (
        "error: building silhouette-client needs programs that are not installed:\n"
        "  cc: a C compiler; gcc or clang, which on macOS comes with xcode-select --install\n"
    )
