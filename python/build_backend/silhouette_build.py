"""Builds the package with maturin, once the programs that the build needs are there.

Without this check a missing protoc would show after minutes, within pages of messages from Cargo, and maturin would
answer a missing cargo by downloading Rust.
"""

import os
import shutil
import sys
from typing import Any

import maturin

PROGRAMS = {
    "cargo": "Rust 1.95 or newer; see https://rustup.rs",
    "protoc": "the protocol compiler; on Debian, apt-get install protobuf-compiler",
    "cc": "a C compiler; on Debian, apt-get install gcc libc6-dev",
}


def require_programs() -> None:
    """Ends the build with instructions if a program is missing."""
    given = {"protoc": os.environ.get("PROTOC"), "cc": os.environ.get("CC")}
    missing = [f"  {name}: {hint}" for name, hint in PROGRAMS.items() if not shutil.which(given.get(name) or name)]
    if missing:
        sys.exit("\n".join(["error: building silhouette-client needs programs that are not installed:", *missing]))


def get_requires_for_build_wheel(config_settings: dict[str, Any] | None = None) -> list[str]:
    """Checks the programs: of all hooks, this is called first."""
    require_programs()
    return maturin.get_requires_for_build_wheel(config_settings)


def build_wheel(
    wheel_directory: str, config_settings: dict[str, Any] | None = None, metadata_directory: str | None = None
) -> str:
    """Builds the wheel."""
    # In the checkout, Cargo is configured to use the compiler that RocksDB needs. This package takes any.
    if not shutil.which("clang-19"):
        os.environ.setdefault("CC", "cc")
    return maturin.build_wheel(wheel_directory, config_settings, metadata_directory)


build_sdist = maturin.build_sdist
prepare_metadata_for_build_wheel = maturin.prepare_metadata_for_build_wheel
