"""One build's node with a signed list of hashes, and that build's agents, which query it."""

import contextlib
import hashlib
import json
import random
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path

from cluster import ENVIRONMENT, TIME_LIMIT_SECONDS, Cluster, WorkError, find_free_addresses
from relay import Relay, running_relay

SERIES = "hashes"
BY_GRPC, AT_URL = "by gRPC", "at a URL"
# The limit of the manual's tables of sizes.
PART_BYTES = 1400 << 20
# A large list gets this much more time to be published, about ten times what it needs.
PUBLISHING_SECONDS_PER_KEY = 2e-5
POLL_SECONDS = 0.05
# The link of the distant agents.
ROUND_TRIP_SECONDS = 0.08
BITS_PER_SECOND = 10e6


def hash_number(number: int) -> str:
    """Returns a key. A list has those of the numbers below its size."""
    return hashlib.sha1(b"%d" % number, usedforsecurity=False).hexdigest()


@dataclass(frozen=True)
class Process:
    """A node or an agent, and its address for HTTP."""

    pid: int
    address: str

    def connect(self) -> contextlib.closing[HTTPConnection]:
        """Returns a connection that stays open between requests."""
        return contextlib.closing(HTTPConnection(self.address, timeout=TIME_LIMIT_SECONDS))

    def is_ready(self) -> bool:
        """Asks the readiness probe."""
        with contextlib.suppress(ConnectionError), self.connect() as connection:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == HTTPStatus.OK
        return False


@dataclass(frozen=True)
class Service:
    """A node, an agent next to it, and for each transport an agent behind a distant link."""

    keys: int
    node: Process
    agent: Process
    distant_agents: dict[str, tuple[Process, Relay]]

    def check(self, agent: HTTPConnection) -> None:
        """Checks a random key, which is listed half of the time, and fails unless the verdict is right."""
        number = random.randrange(2 * self.keys)
        body = json.dumps({"keys": [hash_number(number)]}).encode()
        agent.request("POST", f"/v1/lists/{SERIES}/check", body, {"Content-Type": "application/json"})
        answer = json.load(agent.getresponse())
        verdicts = [result["verdict"] for result in answer.get("results", [])]
        if verdicts != ["listed" if number < self.keys else "unlisted"] or answer["possiblyOld"]:
            raise WorkError(f"the hash of {number} got the answer {answer}")

    def count_queries_and_passes(self) -> tuple[float, float]:
        """Returns how many queries the node has answered, and in how many passes over the list."""
        with self.node.connect() as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        metrics = {name: value for name, _, value in (line.rpartition(" ") for line in lines)}
        return float(metrics["silhouette_pir_pass_queries_sum"]), float(metrics["silhouette_pir_pass_queries_count"])


@contextlib.contextmanager
def start_service(programs: Path, hashes: Path, keys: int) -> Iterator[Service]:
    """Publishes the file of hashes on a new node, and starts the agents."""
    with tempfile.TemporaryDirectory(dir=hashes.parent) as folder, contextlib.ExitStack() as stack:

        def start(command: str, address: str, name: str) -> subprocess.Popen[bytes]:
            program, *arguments = command.split()
            path = Path(folder, f"{name}.log")
            with path.open("wb") as log:
                words = [str(programs / program), *arguments]
                child = subprocess.Popen(words, cwd=folder, env=ENVIRONMENT, stdout=log, stderr=log)
            stack.enter_context(child)
            stack.callback(child.kill)
            deadline = time.monotonic() + TIME_LIMIT_SECONDS
            while not Process(child.pid, address).is_ready():
                if child.poll() is not None or time.monotonic() > deadline:
                    raise WorkError(f"`{programs}/{command}` did not become ready:\n{path.read_text()}")
                time.sleep(POLL_SECONDS)
            return child

        client, peer, http, web = find_free_addresses(4)
        addresses = f"--client-addr {client} --peer-addr {peer} --http-addr {http} --web-addr {web}"
        node = start(f"silhouette-server --dev --data-dir node0 --web-origins * {addresses}", http, "node0")
        cluster = Cluster(programs, Path(folder), client, [node])
        public_key = _publish(cluster, hashes, keys)

        def start_agent(endpoint: str) -> Process:
            [address] = find_free_addresses(1)
            # Discovery would lead around the link, and refreshes would add to the bytes of checks.
            flags = f"--endpoints {endpoint} --no-discovery --refresh 1h --deadline 2m --listen {address}"
            agent = start(f"silhouettectl agent {SERIES} --public-key {public_key} {flags}", address, address)
            return Process(agent.pid, address)

        distant_agents = {}
        routes = {BY_GRPC: ("", client), AT_URL: ("http://", web)}
        for transport, (scheme, server) in routes.items():
            link = stack.enter_context(running_relay(server, ROUND_TRIP_SECONDS, BITS_PER_SECOND))
            distant_agents[transport] = (start_agent(scheme + link.endpoint), link)
        service = Service(keys, Process(node.pid, http), start_agent(client), distant_agents)
        cluster.wait_until_idle()
        yield service


def _publish(cluster: Cluster, hashes: Path, keys: int) -> str:
    """Returns the list's public key."""
    cluster.run(f"silhouettectl cluster limits max_bytes_per_round={PART_BYTES}")
    public_key = cluster.run("silhouettectl series keygen signing.key").strip()
    flags = f"--from ../{hashes.name} --keys hex --fingerprint-bytes 5 --sign-with signing.key"
    seconds = TIME_LIMIT_SECONDS + keys * PUBLISHING_SECONDS_PER_KEY
    cluster.run(f"silhouettectl series publish {SERIES} {flags}", timeout=seconds)
    return public_key
