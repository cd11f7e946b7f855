"""The example in deploy/examples/shortest-paths, with real nodes."""

import base64
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import networkx as nx
import pytest
from nacl.signing import SigningKey

from nodes import create_credentials, running_node
from silhouette_client import Client, connect

ROOT = Path(__file__).parents[2]
PROGRAM = ROOT / "deploy/examples/shortest-paths/shortest_paths.py"
WORKERS = 3

# The rules of access.yaml, with a share of one open round, and so of 16 rounds in all.
SHARE = "serviceAccount: graphs/paths, rounds: ['paths/*'], openRounds: 1"
GRANTS = f"grants: [{{role: worker, worker: 'w{{completion}}', {SHARE}}}, {{role: coordinator, {SHARE}}}]"


def encoded(part: bytes) -> str:
    return base64.urlsafe_b64encode(part).decode().rstrip("=")


def pod_token(key: SigningKey, index: int) -> str:
    """Returns a token like those that Kubernetes gives to the pods of an indexed Job."""
    pod = {"namespace": "graphs", "serviceaccount": {"name": "paths"}, "pod": {"name": f"paths-{index}-x7k2p"}}
    claims = {"aud": ["silhouette.dev/silhouette"], "exp": int(time.time()) + 86_400, "kubernetes.io": pod}
    signed = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "EdDSA"}, claims))
    return f"{signed}.{encoded(key.sign(signed.encode()).signature)}"


@dataclass
class Team:
    """Workers with the tokens of pods, and a node with access control."""

    folder: Path
    endpoint: str
    processes: ExitStack

    def start(self, worker: int, *arguments: str) -> subprocess.Popen[str]:
        """Starts a worker on `edges.txt`. Later arguments override the usual ones."""
        usual = ["--run=paths/1", f"--worker={worker}", f"--workers={WORKERS}", "--vertices=100"]
        variables = {"ENDPOINTS": self.endpoint, "CACERT": "certs/ca.crt", "TOKEN_FILE": f"pod-{worker}.token"}
        process = subprocess.Popen(
            [sys.executable, "-W", "error", PROGRAM, "edges.txt", *usual, *arguments],
            cwd=self.folder,
            env=os.environ | {f"SILHOUETTECTL_{name}": value for name, value in variables.items()},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        self.processes.enter_context(process)
        self.processes.callback(process.kill)
        return process

    def run(self, *arguments: str) -> list[subprocess.Popen[str]]:
        """Starts all workers."""
        return [self.start(worker, *arguments) for worker in range(WORKERS)]

    def client(self) -> Client:
        """Returns a client that sees what the workers see."""
        return connect(
            self.endpoint, ca_certificate=self.folder / "certs/ca.crt", token_file=self.folder / "pod-0.token"
        )

    def write(self, graph: nx.Graph) -> None:
        """Makes a graph the workers' input."""
        nx.write_edgelist(graph, self.folder / "edges.txt", data=False)


@pytest.fixture
def team(tmp_path: Path) -> Iterator[Team]:
    create_credentials(tmp_path)
    key, rules = SigningKey.generate(), tmp_path / "certs/node-1/access.yaml"
    keys = {"keys": [{"kty": "OKP", "crv": "Ed25519", "x": encoded(bytes(key.verify_key))}]}
    text = rules.read_text().replace("\nkeys:", f"\nkeys:\n  kubernetes: {json.dumps(keys)}")
    rules.write_text(text.replace("grants: []", GRANTS))
    for worker in range(WORKERS):
        (tmp_path / f"pod-{worker}.token").write_text(pod_token(key, worker))
    with running_node(tmp_path, "--dev", "--tls-dir", str(rules.parent)) as endpoint, ExitStack() as processes:
        yield Team(tmp_path, endpoint, processes)


def parsed(results: str) -> dict[int, int]:
    return {int(vertex): int(distance) for vertex, distance in map(str.split, results.splitlines())}


def distances(workers: list[subprocess.Popen[str]]) -> dict[int, int]:
    """Waits until all workers have succeeded without a warning, and returns their results."""
    outputs = [worker.communicate() for worker in workers]
    for worker, (_, log) in zip(workers, outputs, strict=True):
        assert worker.returncode == 0, log
        assert "Warning" not in log
    return parsed("".join(results for results, _ in outputs))


def error_of(worker: subprocess.Popen[str]) -> str:
    """Waits until a worker has failed without any result, and returns its last line."""
    results, log = worker.communicate()
    assert (worker.returncode, results) == (1, ""), log
    return log.splitlines()[-1]


def test_a_long_run_stays_within_its_share_and_survives_the_restart_of_each_worker(team: Team) -> None:
    graph = nx.lollipop_graph(6, 44)
    graph.add_edge(70, 71)
    team.write(graph)
    workers = team.run()
    for index in range(WORKERS):
        log = workers[index].stderr
        assert log is not None
        assert any(f"step {5 * index + 4}," in line for line in log)
        workers[index].kill()
        workers[index].wait()
        workers[index] = team.start(index, "--resume")
    assert distances(workers) == nx.single_source_shortest_path_length(graph, 0)
    with team.client() as client:
        assert client.list_rounds() == []


def test_a_finished_run_repeats_its_results_and_refuses_other_input(team: Team) -> None:
    graph = nx.cycle_graph(12)
    # The edges as a spreadsheet would save them.
    (team.folder / "edges.txt").write_text("\ufeff# A ring\r\n" + "".join(f"{v},{u}\r\n" for u, v in graph.edges))
    expected = nx.single_source_shortest_path_length(graph, 0)
    assert distances(team.run()) == expected
    assert distances(team.run("--resume")) == expected

    assert "continue it with --resume" in error_of(team.start(0))
    assert "other settings (source: 0 and 1)" in error_of(team.start(0, "--resume", "--source=1"))
    assert "other settings (vertices: 100 and 99)" in error_of(team.start(0, "--resume", "--vertices=99"))
    graph.add_edge(0, 6)
    team.write(graph)
    assert "other inputs" in error_of(team.start(0, "--resume"))
    assert distances(team.run("--run=paths/2")) == nx.single_source_shortest_path_length(graph, 0)


def test_workers_that_disagree_on_the_source_fail(team: Team) -> None:
    team.write(nx.path_graph(3))
    workers = [team.start(worker, f"--source={worker % 2}") for worker in range(WORKERS)]
    assert all("different settings (source: " in error_of(worker) for worker in workers)


def test_a_wrong_bound_is_reported_with_its_flag(team: Team) -> None:
    team.write(nx.star_graph(5))
    assert error_of(team.start(0, "--lookups=2")).endswith("have 6 neighbours; raise --lookups")
    assert error_of(team.start(0, "--vertices=5")).endswith("line 5: expected two numbers less than --vertices")


def test_the_guide_runs_four_workers(endpoint: str, tmp_path: Path) -> None:
    section = (ROOT / "docs/guides/own-computation.md").read_text().split("## Shortest paths")[1]
    commands = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)[0]
    for folder in ("deploy", "graph"):
        (tmp_path / folder).symlink_to(ROOT / folder)
    path = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    environment = os.environ | {"PATH": path, "SILHOUETTECTL_ENDPOINTS": endpoint}
    shell = subprocess.run(["bash", "-ec", commands], cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert re.findall(r"`(w0: step .*?)`", section)[0] in shell.stderr
    graph = nx.read_edgelist(ROOT / "graph/examples/friends.txt", nodetype=int)
    found = parsed("".join(file.read_text() for file in tmp_path.glob("distances-*.tsv")))
    assert found == nx.single_source_shortest_path_length(graph, 0)
