"""Tests of the specification, by the reader in `reader/`. `make ci-extras PARTS=second-reader` runs them."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from nodes import Node, running_node


@pytest.fixture(scope="session", params=["PROGRAMS", "RELEASED_PROGRAMS"], ids=["today", "released"])
def node(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """A node of today's version, and then one of the last release."""
    with running_node(Path(os.environ[request.param]), tmp_path_factory.mktemp("node")) as node:
        yield node
