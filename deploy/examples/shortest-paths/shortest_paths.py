"""One worker of a breadth-first search in a graph that is split among several workers.

Vertex v belongs to worker v % WORKERS. In each step, a worker publishes the distances of its own vertices from the
source, and privately looks up those of their neighbours. docs/guides/own-computation.md explains this program.
"""

import argparse
import hmac
import logging
import re
import sys
from pathlib import Path

from silhouette_client import Client, RefusedError, Round, RoundSpec, SilhouetteError, connect

UNREACHED = -1
NEW_NAME = "give this run a new name with --run"
ADVICE = {
    "ROUND_ID_RETIRED": NEW_NAME,
    "ROUND_SPEC_DIFFERS": f"all workers need the same --workers and --vertices; if they have them, {NEW_NAME}",
}


def parse_arguments() -> argparse.Namespace:
    """Reads the command line. The connection's settings come from SILHOUETTECTL_ENDPOINTS and related variables."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("edges", type=Path, help="a file with two vertices per line: at least all edges of this worker")
    parser.add_argument("--run", required=True, help="the name of this run, with which the ids of its rounds begin")
    parser.add_argument("--worker", type=int, required=True, help="the number of this worker, from 0")
    parser.add_argument("--workers", type=int, required=True, help="the number of workers")
    parser.add_argument("--vertices", type=int, required=True, help="a public bound: all vertices are less than this")
    parser.add_argument("--source", type=int, default=0, help="the vertex from which distances count (default: 0)")
    parser.add_argument("--lookups", type=int, help="a public bound on a worker's neighbours (default: --vertices)")
    parser.add_argument("--secret-file", type=Path, required=True, help="at least 16 random bytes that no node knows")
    arguments = parser.parse_args()
    if not (0 <= arguments.worker < arguments.workers and 0 <= arguments.source < arguments.vertices):
        parser.error("--worker must be less than --workers, and --source less than --vertices; both count from 0")
    return arguments


def read_edges(path: Path, vertices: int) -> set[tuple[int, int]]:
    """Returns each edge of a file in both directions."""
    edges: set[tuple[int, int]] = set()
    for number, line in enumerate(path.read_text("utf-8-sig", errors="replace").splitlines(), 1):
        if line.strip() and not line.startswith(("#", "%")):
            edge = re.fullmatch(r"\s*(\d+)[\s,;]+(\d+)\s*", line)
            if not edge or max(map(int, edge.groups())) >= vertices:
                raise ValueError(f"{path}, line {number}: expected two numbers less than --vertices, not {line[:40]!r}")
            edges |= {(int(edge[1]), int(edge[2])), (int(edge[2]), int(edge[1]))}
    return edges


class Worker:
    """The part of the graph that one worker has, and its calls to the cluster."""

    def __init__(self, client: Client, arguments: argparse.Namespace) -> None:
        self.client, self.run, self.source = client, arguments.run, arguments.source
        self.names = [f"w{number}" for number in range(arguments.workers)]
        self.name = self.names[arguments.worker]
        self.lookups = arguments.lookups or arguments.vertices
        pairs = arguments.vertices + 2 * len(self.names)
        self.spec = RoundSpec(workers=self.names, max_pairs=pairs, max_key_bytes=64, value_type=int)

        edges = sorted(read_edges(arguments.edges, arguments.vertices))
        self.own = range(arguments.worker, arguments.vertices, arguments.workers)
        self.edges = [(vertex, neighbour) for vertex, neighbour in edges if vertex in self.own]
        self.neighbours = sorted({neighbour for _, neighbour in self.edges})
        if len(self.neighbours) > self.lookups:
            raise ValueError(f"this worker's vertices have {len(self.neighbours)} neighbours; raise --lookups")
        # With a plain hash of the input, a node could test its guesses about the edges. The secret prevents that.
        if len(secret := arguments.secret_file.read_bytes()) < 16:
            raise ValueError(f"{arguments.secret_file} must have at least 16 random bytes")
        everything = repr((self.run, self.source, self.own, edges)).encode()
        self.fingerprint = int.from_bytes(hmac.digest(secret, everything, "sha256")[:8], signed=True)

    def publish(self, step: int, distances: dict[int, int]) -> Round:
        """Publishes all that this worker needs to continue after a restart, and how many vertices it has reached."""
        round = self.client.start_round(f"{self.run}/step-{step}", self.spec)
        reached = sum(distance == step for distance in distances.values())
        notes = {f"input/{self.name}": self.fingerprint, f"reached/{self.source}/{self.name}": reached}
        self.client.publish(round, self.name, [*distances.items(), *notes.items()])
        return round

    def resume(self) -> tuple[int, Round, dict[int, int]]:
        """Returns the newest step that is ready, with this worker's distances in it, or else begins with step 0."""
        pattern = re.compile(re.escape(self.run) + r"/step-(\d+)")
        rounds = (round for round in self.client.list_rounds() if round.phase == "ready")
        ready = {int(found[1]): round for round in rounds if (found := pattern.fullmatch(round.id))}
        if not ready:
            distances = {vertex: 0 if vertex == self.source else UNREACHED for vertex in self.own}
            return 0, self.publish(0, distances), distances
        step = max(ready)
        fingerprint, *saved = self.client.get_many(ready[step], [f"input/{self.name}", *self.own], mode="download")
        if fingerprint != self.fingerprint:
            raise ValueError(f"{self.run} has already run with other edges, arguments or another secret; {NEW_NAME}")
        logging.info("continuing from step %d", step)
        return step, ready[step], dict(zip(self.own, saved, strict=True))

    def delete(self, step: int) -> None:
        """Deletes a step, unless this worker already did so before a restart."""
        try:
            self.client.delete_round(f"{self.run}/step-{step}")
        except RefusedError as error:
            if error.reason != "ROUND_NOT_FOUND":
                raise

    def compute(self) -> dict[int, int]:
        """Runs steps until one reaches no new vertex, and returns the distances of this worker's vertices."""
        counts = [f"reached/{self.source}/{name}" for name in self.names]
        step, round, distances = self.resume()
        while True:
            self.client.wait(round)
            # A worker that has just restarted may still be reading the previous step, but no earlier one.
            if step >= 2 and self.name == self.names[0]:
                self.delete(step - 2)
            # Every call is padded to the same number of lookups, so the nodes do not learn the number of neighbours.
            values = self.client.get_many(round, [*counts, *self.neighbours], exactly=len(counts) + self.lookups)
            # Only the counts decide this: failing because of a neighbour's value would show the nodes an edge.
            if None in values[: len(counts)]:
                raise ValueError(f"the workers disagree on --source, or {round.id} was sealed early; {NEW_NAME}")
            reached, found = sum(values[: len(counts)]), dict(zip(self.neighbours, values[len(counts) :], strict=True))
            logging.info("step %d, new vertices: %d", step, reached)
            # All workers read the same counts, so all of them stop at the same step.
            if reached == 0:
                return distances
            for vertex, neighbour in self.edges:
                if distances[vertex] == UNREACHED and found[neighbour] == step:
                    distances[vertex] = step + 1
            step += 1
            round = self.publish(step, distances)


def main() -> None:
    """Prints each of this worker's vertices that can be reached, with its distance."""
    arguments = parse_arguments()
    logging.basicConfig(level=logging.INFO, format=f"w{arguments.worker}: %(message)s")
    try:
        with connect() as client:
            distances = Worker(client, arguments).compute()
    except (SilhouetteError, OSError, ValueError) as error:
        advice = ADVICE.get(getattr(error, "reason", ""))
        sys.exit(f"error: {error}; {advice}" if advice else f"error: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
    sys.stdout.writelines(f"{vertex}\t{distance}\n" for vertex, distance in distances.items() if distance != UNREACHED)


if __name__ == "__main__":
    main()
