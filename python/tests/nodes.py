"""Runs real nodes, on free ports of this machine."""

import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

PROGRAMS = Path(os.environ.get("CARGO_TARGET_DIR", Path(__file__).parents[2] / "target")) / "debug"


def free_addresses(number: int) -> list[str]:
    """Returns free addresses. Sockets stay open until all are chosen, so that none is returned twice."""
    with ExitStack() as held:
        sockets = [held.enter_context(socket.socket()) for _ in range(number)]
        for each in sockets:
            each.bind(("127.0.0.1", 0))
        return [f"127.0.0.1:{each.getsockname()[1]}" for each in sockets]


@contextmanager
def running_node(folder: Path, *arguments: str) -> Iterator[str]:
    """Runs a node, and yields its client address. Clients wait until it answers."""
    client, peer, http = free_addresses(3)
    command = [PROGRAMS / "silhouette-server", "--data-dir", folder / "data", *arguments]
    command += ["--client-addr", client, "--peer-addr", peer, "--http-addr", http]
    with (folder / "log").open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as node:
        try:
            yield client
        finally:
            node.kill()


def create_credentials(folder: Path) -> None:
    """Creates `certs/` and `w0.token`, as docs/access.md does."""
    control = PROGRAMS / "silhouettectl"
    subprocess.run([control, "certificates", "create", "node-1"], cwd=folder, check=True, capture_output=True)
    token = [control, "token", "create", "--worker", "w0", "--rounds", "levels-*"]
    with (folder / "w0.token").open("wb") as file:
        subprocess.run(token, cwd=folder, check=True, stdout=file, stderr=subprocess.DEVNULL)
