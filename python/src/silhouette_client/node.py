"""A temporary local node, for experiments and tests."""

import os
import shutil
import socket
import subprocess
import sys
import tempfile
import weakref
from contextlib import ExitStack
from pathlib import Path
from types import TracebackType
from typing import Self

from . import _supervisor
from .client import connect
from .errors import SilhouetteError

PROGRAM = "silhouette-server"

_NODES: weakref.WeakSet[LocalNode] = weakref.WeakSet()


class LocalNode:
    """A temporary node for experiments and tests, which runs `silhouette-server --dev` on free local ports.

    The node stops and its data are deleted when you close it, or when Python exits or is killed. `silhouette-server`
    must be in the same directory as the Python interpreter, or on the `PATH`. See docs/guides/python.md.

    >>> from silhouette_client import LocalNode, connect
    >>> with LocalNode() as node, connect(node.endpoint) as client:
    ...     client.list_rounds()
    []
    """

    endpoint: str
    """The address that clients connect to."""

    def __init__(self) -> None:
        program = shutil.which(PROGRAM, path=os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()]))
        if program is None:
            raise FileNotFoundError(f"{PROGRAM} is not installed; in a clone, run: make install PREFIX={sys.prefix}")
        folder = Path(tempfile.mkdtemp(prefix="silhouette-"))
        self.endpoint, peer, http = free_addresses(3)
        command = [
            sys.executable,
            "-I",
            _supervisor.__file__,
            str(folder),
            program,
            "--dev",
            "--data-dir",
            str(folder / "data"),
        ]
        command += ["--client-addr", self.endpoint, "--peer-addr", peer, "--http-addr", http]
        with (folder / "log").open("wb") as log:
            # In a session of its own, so that Ctrl-C ends only the call that Python waits for.
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log, start_new_session=True)
        self._stop = weakref.finalize(self, stop, process, os.getpid())
        _NODES.add(self)
        try:
            with connect(self.endpoint) as client:
                client.list_rounds()
        except SilhouetteError as error:
            error.add_note(f"{PROGRAM} logged: {(folder / 'log').read_text()[-1000:]}")
            self.close()
            raise

    def close(self) -> None:
        """Stops the node, and deletes its data."""
        _NODES.discard(self)
        self._stop()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<silhouette_client.LocalNode at {self.endpoint}>"


def is_own_node(endpoints: list[str]) -> bool:
    """Returns whether the only endpoint is a `LocalNode` of this program. A local port alone could lead anywhere."""
    return any(endpoints == [node.endpoint] for node in _NODES)


def stop(supervisor: subprocess.Popen[bytes], owner: int) -> None:
    """Ends a node, unless this process was forked from the one that started it."""
    if os.getpid() == owner:
        supervisor.communicate(b"stop")


def free_addresses(number: int) -> list[str]:
    """Returns free addresses. Sockets stay open until all are chosen, so that none is returned twice."""
    with ExitStack() as held:
        sockets = [held.enter_context(socket.socket()) for _ in range(number)]
        for each in sockets:
            each.bind(("127.0.0.1", 0))
        return [f"127.0.0.1:{each.getsockname()[1]}" for each in sockets]
