"""Builds the package with maturin, once the programs that the build needs are there.

Without this check, a missing C compiler would be buried in pages of messages from Cargo, and maturin would respond to
a missing cargo by downloading Rust.
"""

import os
import shutil
import sys
from typing import Any

import maturin

# CC may have several words, such as `ccache gcc`.
C_COMPILER = os.environ.get("CC", "").strip().partition(" ")[0] or "cc"

PROGRAMS = {
    "cargo": "Rust 1.100 or newer; see https://rustup.rs",
    C_COMPILER: "a C compiler; gcc or clang, which on macOS comes with xcode-select --install",
}


def require_programs() -> None:
    """Ends the build with instructions if a program is missing."""
    missing = [f"  {name}: {hint}" for name, hint in PROGRAMS.items() if not shutil.which(name)]
    if missing:
        sys.exit("\n".join(["error: building silhouette-client needs programs that are not installed:", *missing]))


def get_requires_for_build_wheel(config_settings: dict[str, Any] | None = None) -> list[str]:
    """Checks the programs: of all hooks, this is called first."""
    require_programs()
    return maturin.get_requires_for_build_wheel(config_settings)


build_wheel = maturin.build_wheel
build_sdist = maturin.build_sdist
prepare_metadata_for_build_wheel = maturin.prepare_metadata_for_build_wheel
