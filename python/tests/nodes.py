"""Runs real nodes, on free ports of this machine."""

import os
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from silhouette_client.node import free_addresses

PROGRAMS = Path(os.environ.get("CARGO_TARGET_DIR", Path(__file__).parents[2] / "target")) / "debug"


@contextmanager
def running_node(folder: Path, *arguments: str, addresses: Sequence[str] = ()) -> Iterator[str]:
    """Runs a node, and yields its client address. Clients wait until it answers."""
    client, peer, http = addresses or free_addresses(3)
    command = [PROGRAMS / "silhouette-server", "--data-dir", folder / "data", *arguments]
    command += ["--client-addr", client, "--peer-addr", peer, "--http-addr", http]
    with (folder / "log").open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as node:
        try:
            yield client
        finally:
            node.kill()


def create_credentials(folder: Path) -> None:
    """Creates `certs/` and `w0.token`, as docs/operating/access-control.md does."""
    control = PROGRAMS / "silhouettectl"
    subprocess.run([control, "certificates", "create", "node-1"], cwd=folder, check=True, capture_output=True)
    token = [control, "token", "create", "--worker", "w0", "--rounds", "levels-*"]
    with (folder / "w0.token").open("wb") as file:
        subprocess.run(token, cwd=folder, check=True, stdout=file, stderr=subprocess.DEVNULL)
