"""Three nodes of one build on loopback, that build's command lines, and the processor time that they use."""

import contextlib
import ctypes
import os
import resource
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

PROGRAMS = ("silhouette-server", "silhouettectl", "silhouette-graph")
NODES = 3
TIME_LIMIT_SECONDS = 300
# Nodes count as idle if they together use less than this share of a core for this long.
IDLE_SHARE = 0.1
IDLE_SECONDS = 0.1
# Without the user's own settings.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("SILHOUETTE", "RUST_LOG"))}


class WorkError(Exception):
    """A program failed, so there is nothing to compare."""


@dataclass(frozen=True)
class Cost:
    """Processor seconds, in user and kernel mode."""

    nodes: float
    clients: float

    @property
    def total(self) -> float:
        """Both together."""
        return self.nodes + self.clients

    def average(self, other: Cost) -> Cost:
        """Returns the mean of two measurements."""
        return Cost((self.nodes + other.nodes) / 2, (self.clients + other.clients) / 2)


def read_processor_seconds(pid: int) -> float:
    """Reads the clock of a live process, which is much finer than the ticks in /proc."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
        raise WorkError("a node has ended")
    return time.clock_gettime(clock.value)


def is_busy(pid: int) -> bool:
    """Returns whether a thread runs, or waits for a core or the disk."""
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):
            if (thread / "stat").read_text().rpartition(")")[2].split()[0] in ("R", "D"):
                return True
    return False


@dataclass
class Cluster:
    """Running nodes. Commands run in `folder`."""

    programs: Path
    folder: Path
    endpoints: str
    nodes: list[subprocess.Popen[bytes]]

    def run(self, *commands: str, timeout: float = TIME_LIMIT_SECONDS) -> str:
        """Runs commands at the same time, and returns their output. Their words must not contain spaces."""
        with contextlib.ExitStack() as stack:
            clients = []
            for program, *arguments in map(str.split, commands):
                client = subprocess.Popen(
                    [self.programs / program, *arguments],
                    cwd=self.folder,
                    env=ENVIRONMENT | {"SILHOUETTECTL_ENDPOINTS": self.endpoints},
                    stdout=subprocess.PIPE,
                    stderr=subprocess.PIPE,
                    text=True,
                )
                clients.append(stack.enter_context(client))
                stack.callback(client.kill)
            outputs = []
            for command, client in zip(commands, clients, strict=True):
                output, errors = client.communicate(timeout=timeout)
                if client.returncode != 0:
                    self.check_nodes()
                    raise WorkError(f"`{self.programs}/{command}` ended with {client.returncode}: {errors.strip()}")
                outputs.append(output)
            return "".join(outputs)

    def check_nodes(self) -> None:
        """Fails if a node has ended, since the other two would do the work more cheaply."""
        for number, node in enumerate(self.nodes):
            if node.poll() is not None:
                log = (self.folder / f"node{number}.log").read_text().splitlines()[-10:]
                raise WorkError("\n".join([f"a node of {self.programs} ended with {node.returncode}:", *log]))

    def read_cost(self) -> Cost:
        """Returns the time that the nodes have used so far, and that of all commands that have ended."""
        self.check_nodes()
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        return Cost(sum(read_processor_seconds(node.pid) for node in self.nodes), children.ru_utime + children.ru_stime)

    def wait_until_idle(self) -> None:
        """Waits for the work that follows an answer, such as a follower's encoding."""
        deadline = time.monotonic() + TIME_LIMIT_SECONDS
        while time.monotonic() < deadline:
            before = self.read_cost().nodes
            time.sleep(IDLE_SECONDS)
            share = (self.read_cost().nodes - before) / IDLE_SECONDS
            if share < IDLE_SHARE and not any(is_busy(node.pid) for node in self.nodes):
                return
        raise WorkError(f"the nodes of {self.programs} stay busy without any client")

    def measure(self, work: Callable[[Cluster], None]) -> Cost:
        """Returns what the work costs until the nodes are idle again."""
        before = self.read_cost()
        work(self)
        self.wait_until_idle()
        after = self.read_cost()
        return Cost(after.nodes - before.nodes, after.clients - before.clients)


def find_free_addresses(count: int) -> list[str]:
    """Returns addresses on a loopback host of this process, where outgoing connections take no ports."""
    host = socket.inet_ntoa((127 << 24 | 1 << 23 | os.getpid()).to_bytes(4, "big"))
    with contextlib.ExitStack() as stack:
        listeners = [stack.enter_context(socket.create_server((host, 0))) for _ in range(count)]
        return [f"{host}:{listener.getsockname()[1]}" for listener in listeners]


@contextlib.contextmanager
def start_cluster(programs: Path, parent: Path) -> Iterator[Cluster]:
    """Runs a new cluster with default settings, in a temporary folder within `parent`."""
    with tempfile.TemporaryDirectory(dir=parent) as folder, contextlib.ExitStack() as stack:
        addresses = find_free_addresses(3 * NODES)
        cluster = Cluster(programs, Path(folder), ",".join(addresses[:NODES]), [])
        for number in range(NODES):
            client, peer, http = addresses[number::NODES]
            flags = f"--data-dir node{number} --client-addr {client} --peer-addr {peer} --http-addr {http}".split()
            with Path(folder, f"node{number}.log").open("wb") as log:
                command = [str(programs / "silhouette-server"), *flags]
                node = subprocess.Popen(command, cwd=folder, env=ENVIRONMENT, stdout=log, stderr=log)
            cluster.nodes.append(stack.enter_context(node))
            stack.callback(node.kill)
        cluster.run("silhouettectl cluster create")
        cluster.wait_until_idle()
        yield cluster
