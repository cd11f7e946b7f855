"""What both builds do. Commands find their input in the folder above their own."""

import random
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster

MILLION = 1_000_000
WORKERS = 4
SMALL_ROUNDS = 10
SMALL_PAIRS = 250
LONG_PAIRS = 8_192
DOWNLOADED_KEYS = 100_000
VERTICES = 65_536
EDGES = 4 * VERTICES
GRAPH_STEPS = 8
LIST_KEYS = 250_000
QUERIED_KEYS = 500
VALUE = "12345678"


@dataclass(frozen=True)
class Workload:
    """Measured steps, by name. Each may depend on those before it, and on `prepare`, which is not measured."""

    steps: dict[str, Callable[[Cluster], None]]
    prepare: Callable[[Cluster], None] = lambda _: None


def write_inputs(folder: Path) -> None:
    """Writes the same files in every run."""

    def write_keys(name: str, count: int, rest: str = "", first: int = 0) -> None:
        (folder / name).write_text("".join(f"k{number}.example{rest}\n" for number in range(first, first + count)))

    for worker in range(WORKERS):
        write_keys(f"small{worker}.tsv", SMALL_PAIRS, f"\t{VALUE}", first=worker * SMALL_PAIRS)
    write_keys("million.tsv", MILLION, f"\t{VALUE}")
    write_keys("long.tsv", LONG_PAIRS, "\t" + "x" * 1024)
    write_keys("downloaded.txt", DOWNLOADED_KEYS)
    write_keys("list.txt", LIST_KEYS)
    write_keys("queried.txt", QUERIED_KEYS)
    others = random.Random(0).choices(range(VERTICES), k=EDGES)
    (folder / "graph.txt").write_text("".join(f"{edge % VERTICES} {other}\n" for edge, other in enumerate(others)))
    (folder / "vertices.txt").write_text("".join(f"{vertex}\n" for vertex in range(VERTICES)))


def _run_round(cluster: Cluster, name: str, files: list[str], pairs: int, value_bytes: int = len(VALUE)) -> None:
    limits = f"--max-pairs {pairs} --max-key-bytes 16 --fixed-value-bytes {value_bytes}"
    cluster.run(f"silhouettectl round start {name} --workers {len(files)} {limits}")
    cluster.run(*(f"silhouettectl round publish {name} --worker {file} --from ../{file}.tsv" for file in files))
    cluster.run(f"silhouettectl round wait {name}")


def _run_small_rounds(cluster: Cluster) -> None:
    for number in range(SMALL_ROUNDS):
        _run_round(cluster, f"small-{number}", [f"small{worker}" for worker in range(WORKERS)], WORKERS * SMALL_PAIRS)


def _download(cluster: Cluster) -> None:
    cluster.run(f"silhouettectl round get million --from ../downloaded.txt --mode download --expect {VALUE}")


def _split_graph(cluster: Cluster) -> None:
    cluster.run(f"silhouette-graph split ../graph.txt --vertices ../vertices.txt --workers {WORKERS} --to parts")


def _run_graph_steps(cluster: Cluster) -> None:
    flags = f"--run cores --workers {WORKERS} --epsilon 1 --packed --releases {GRAPH_STEPS}"
    cluster.run(
        *(f"silhouette-graph cores parts/{n}.txt --worker worker-{n} -o {n}.tsv {flags}" for n in range(WORKERS))
    )


def _publish_list(cluster: Cluster) -> None:
    cluster.run("silhouettectl series publish unhashed --from ../list.txt")


def _query_list(cluster: Cluster) -> None:
    cluster.run("silhouettectl series get unhashed --from ../queried.txt --mode pir --expect=")


def _create_key(cluster: Cluster) -> None:
    (cluster.folder / "public.key").write_text(cluster.run("silhouettectl series keygen signing.key"))


def _publish_signed_list(cluster: Cluster) -> None:
    cluster.run("silhouettectl series publish signed --from ../list.txt --keys domain --sign-with signing.key")


def _query_signed_list(cluster: Cluster) -> None:
    key = (cluster.folder / "public.key").read_text()
    cluster.run(f"silhouettectl series get signed --from ../queried.txt --mode pir --expect= --public-key {key}")


WORKLOADS = [
    Workload({f"{SMALL_ROUNDS} small rounds": _run_small_rounds}),
    Workload(
        {
            "a round of a million pairs": lambda cluster: _run_round(cluster, "million", ["million"], MILLION),
            "download and decode that round": _download,
        }
    ),
    Workload({"a round of long values": lambda cluster: _run_round(cluster, "long", ["long"], LONG_PAIRS, 1024)}),
    Workload({f"{GRAPH_STEPS} graph steps": _run_graph_steps}, prepare=_split_graph),
    Workload({"publish an unhashed list": _publish_list, "query an unhashed list": _query_list}),
    Workload(
        {"publish a signed list": _publish_signed_list, "query a signed list": _query_signed_list},
        prepare=_create_key,
    ),
]
