"""One machine for each file of tests. `make ci-extras PARTS=hosting` provides Docker and the programs."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from machine import HERE, Machine


@pytest.fixture(scope="session")
def archive(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The release's archive that ARCHIVE names, or else a new one with the programs in the folder PROGRAMS."""
    if os.environ.get("ARCHIVE"):
        return Path(os.environ["ARCHIVE"])
    folder = tmp_path_factory.mktemp("release")
    subprocess.run([HERE / "../../deploy/release/archive.sh", os.environ["PROGRAMS"], folder], check=True)
    return next(folder.iterdir())


@pytest.fixture(scope="module")
def machine(archive: Path) -> Iterator[Machine]:
    """A machine that has been set up by the page. Its timer fires only if a test asks for that."""
    machine = Machine(subprocess.check_output(HERE / "image.sh", text=True).strip())
    try:
        machine.prepare(archive)
        machine.schedule("OnCalendar=2199-01-01")
        machine.set_up()
        yield machine
    finally:
        machine.remove()
