"""What tests share."""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest

from nodes import create_credentials, running_node
from silhouette_client import Client, RoundSpec, Steps, connect


@pytest.fixture(scope="session")
def endpoint(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of a node that all tests share. Clients find it by the environment, as examples leave it out."""
    with running_node(tmp_path_factory.mktemp("node"), "--dev") as address, pytest.MonkeyPatch.context() as patch:
        patch.setenv("SILHOUETTECTL_ENDPOINTS", address)
        yield address


@pytest.fixture(scope="session")
def secured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, Path]]:
    """The address of a node with access control, and the folder with credentials for it."""
    folder = tmp_path_factory.mktemp("secured")
    create_credentials(folder)
    with running_node(folder, "--dev", "--tls-dir", str(folder / "certs/node-1")) as address:
        yield address, folder


@pytest.fixture
def client(endpoint: str) -> Iterator[Client]:
    """A client of that node."""
    with connect(endpoint) as client:
        yield client


@pytest.fixture
def name() -> str:
    """A new name for a run."""
    return f"steps/{uuid4().hex}"


@pytest.fixture
def start(client: Client, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., Steps]:
    """Creates a worker of `Steps`, which by default is the only one. `options` are those of its spec."""
    monkeypatch.chdir(tmp_path)

    def start(worker: str = "w0", options: dict[str, Any] | None = None, **arguments: Any) -> Steps:
        workers = arguments.pop("workers", ["w0"])
        spec = RoundSpec(**{"workers": workers, "max_pairs": 8, "value_type": int} | (options or {}))
        return Steps(client, name, worker=worker, workers=workers, **{"folder": "steps", "spec": spec} | arguments)

    return start


@pytest.fixture
def pool() -> Iterator[ThreadPoolExecutor]:
    """Threads for other workers. A failed test does not wait for them."""
    pool = ThreadPoolExecutor()
    yield pool
    pool.shutdown(wait=False)
