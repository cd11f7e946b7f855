"""An algorithm of several steps agrees once, knows its cost in advance, and survives a restart."""

import asyncio
import multiprocessing
import os
import re
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd
import pytest

import silhouette_graph as sg
from nodes import running_node
from silhouette_client import Client, RoundSpec, connect
from silhouette_client.node import free_addresses

FRIENDS = nx.barabasi_albert_graph(1000, 5, seed=1)
OWNERS = dict(enumerate(np.random.default_rng(1).integers(3, size=1000)))
"""Without a pattern, which makes the agreement as large as it is for real parties."""
STEPS = {f"step-{step}": "0.01" for step in range(1, 61)}


@pytest.fixture
def parts(tmp_path: Path) -> list[Path]:
    return sg.split(FRIENDS, 3, tmp_path / "parts", vertices=OWNERS, budget=1000)


@pytest.fixture
def own_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[str, str]]:
    """The client and HTTP addresses of a node with a team's share of rounds, and a short default retention."""
    for limit, value in {"MAX_ROUNDS": 128, "MAX_OPEN_ROUNDS": 8, "DEFAULT_RETENTION_MS": 2000}.items():
        monkeypatch.setenv(f"SILHOUETTE__ROUNDS__{limit}", str(value))
    addresses = free_addresses(3)
    with running_node(tmp_path, "--dev", addresses=addresses) as endpoint:
        yield endpoint, addresses[2]


def count_positive(endpoint: str, part: Path, killed_in: str | None = None) -> list[int]:
    """In each step, a vertex counts its neighbours with positive values. Returns the last values of all vertices."""
    graph = sg.Partition(part)
    with sg.connect(endpoint, run="long", worker=part.stem, workers=3, deadline=600) as run:
        run.plan(graph, "positive", STEPS)
        values = graph.degrees
        for round in STEPS:
            release = run.release(graph, round, values, sensitivity=1)
            if round == killed_in:
                os.kill(os.getpid(), signal.SIGKILL)
            run.publish(graph, release)
            values = np.array([(others > 0).sum() for others in run.neighbours(graph, round)])
        return run.all(graph, round).value.tolist()


def sent_bytes(address: str) -> float:
    connection = HTTPConnection(address)
    connection.request("GET", "/metrics")
    metrics = connection.getresponse().read().decode()
    connection.close()
    return sum(map(float, re.findall(r"^silhouette_grpc_sent_bytes_total\S* (\S+)", metrics, re.MULTILINE)))


def test_sixty_steps_take_62_rounds_and_little_traffic(own_node: tuple[str, str], parts: list[Path]) -> None:
    endpoint, http = own_node
    with ThreadPoolExecutor(3) as threads:
        list(threads.map(lambda part: count_positive(endpoint, part), parts))
    received = sent_bytes(http) / len(parts) / len(STEPS)
    print(f"a party received {received:.0f} bytes per step")
    assert 8_000 < received < 30_000
    with connect(endpoint) as client:
        assert len(client.list_rounds()) == 62


def test_a_party_that_is_killed_in_step_30_continues_after_the_default_retention(
    own_node: tuple[str, str], parts: list[Path]
) -> None:
    (endpoint, _), (killed, *others) = own_node, parts
    with ThreadPoolExecutor(2) as threads, connect(endpoint) as client:
        waiting = threads.map(lambda part: count_positive(endpoint, part), others)
        process = multiprocessing.get_context("spawn").Process(
            target=count_positive, args=(endpoint, killed, "step-30")
        )
        process.start()
        process.join()
        paid = sg.Partition(killed).releases
        client.publish(client.start_round("later", RoundSpec(workers=1)), "w0", {"key": b"value"})
        while any(round.id == "later" for round in client.list_rounds()):
            pass
        assert [count_positive(endpoint, killed)] * 2 == list(waiting)
    assert (process.exitcode, paid) == (-signal.SIGKILL, sg.Partition(killed).releases[:30])
    assert [sg.Partition(part).spent for part in parts] == [Decimal("0.6")] * 3


def together(parts: list[Path], step: Any) -> list[Any]:
    """Returns what each party's step returns or raises."""

    async def work(part: Path) -> Any:
        async with sg.connect_async(run=part.parents[1].name, worker=part.stem, workers=3, deadline=120) as run:
            return await step(run, sg.Partition(part))

    async def gather() -> list[Any]:
        return await asyncio.gather(*map(work, parts), return_exceptions=True)

    return asyncio.run(gather())


@pytest.mark.usefixtures("endpoint")
def test_a_plan_that_one_party_cannot_pay_in_full_or_does_not_share_costs_nothing(parts: list[Path]) -> None:
    path = parts[0].parents[1] / "own/0.txt"
    with pytest.warns(sg.GraphWarning, match="has an edge"):
        poor = sg.Partition.create(path, [], vertices=OWNERS, worker=OWNERS[0], budget=0.9, accept_doubts=True)
    errors = together(
        parts, lambda run, graph: run.plan(poor if 0 in graph.vertices else graph, "own", dict.fromkeys("abcd", 0.25))
    )
    assert [error.reason for error in errors] == ["BUDGET_EXCEEDED"] * 3
    errors = together(parts, lambda run, graph: run.plan(graph, "own", {"a": 1, f"b{graph.vertices[0]}": 1}))
    assert [error.reason for error in errors] == ["WORKERS_DISAGREE"] * 3
    assert [graph.spent for graph in (poor, *map(sg.Partition, parts))] == [0] * 4


@pytest.mark.usefixtures("endpoint")
def test_totals_are_added_up_by_label_and_unused_rounds_cost_nothing(parts: list[Path]) -> None:
    async def histogram(run: sg.AsyncRun, graph: sg.Partition) -> list[int]:
        await run.plan(graph, "own", {"bins": 900, "unused": 100}, totals={"bins": 3, "unused": 3})
        return (await run.add_up(graph, "bins", pd.Series(graph.degrees % 3).value_counts(), sensitivity=2)).tolist()

    for _ in range(2):
        assert together(parts, histogram) == [np.bincount([degree % 3 for _, degree in FRIENDS.degree]).tolist()] * 3
        assert sg.Partition(parts[0]).spent == 900


def test_empty_bins_count_as_zero_and_booleans_are_labels() -> None:
    graph, run = sg.Partition.from_edges([(1, 2)], budget=1000), sg.in_memory()
    run.plan(graph, "own", {"bins": 1000}, totals={"bins": 2})
    with pytest.raises(sg.GraphError, match="labels of totals"):
        run.add_up(graph, "bins", {2: 1}, sensitivity=2)
    assert run.add_up(graph, "bins", pd.Series(graph.degrees > 0).value_counts(), sensitivity=2).tolist() == [0, 2]


def test_a_column_that_has_lost_its_vertices_is_refused_for_free() -> None:
    graph, run = sg.Partition.from_edges([("bo", "ann"), ("bo", "cy")]), sg.in_memory()
    run.plan(graph, "own", {"degrees": 1})
    with pytest.raises(sg.GraphError, match="indexed by vertex"):
        run.release(graph, "degrees", pd.Series({"bo": 2, "ann": 1, "cy": 1}).reset_index()[0], sensitivity=1)
    assert graph.spent == 0


def test_totals_get_the_noise_of_their_sensitivity_once() -> None:
    graph, run = sg.Partition.from_edges([(1, 2)]), sg.in_memory()
    run.plan(graph, "own", {"sums": 0.5}, totals={"sums": 10_000})
    noise = run.add_up(graph, "sums", np.zeros(10_000), sensitivity=10)
    # The tolerance is ten standard deviations.
    assert np.abs(noise).mean() == pytest.approx(2 * 10 / 0.5, rel=0.1)
    with pytest.warns(sg.GraphWarning, match="drawn before"):
        assert run.add_up(graph, "sums", np.ones(10_000), sensitivity=10).tolist() == noise.tolist()


@pytest.mark.parametrize("name", ["step 2", "agreement-1", "agreement-2/confirmation"])
def test_a_later_round_with_an_invalid_name_is_refused_at_once(name: str, client: Client, parts: list[Path]) -> None:
    with sg.connect(run="names", worker="w0", workers=1) as run, pytest.raises(ValueError, match="name of a round"):
        run.plan(sg.Partition(parts[0]), "own", {"first": 1, name: 1})
    assert not any(round.id.startswith("names/") for round in client.list_rounds())


def test_steps_that_do_not_follow_the_plan_cost_nothing() -> None:
    graph, other, run = sg.Partition.from_edges([(1, 2)]), sg.Partition.from_edges([(1, 3)]), sg.in_memory()
    run.plan(graph, "own", {"first": 0.25, "second": 0.25, "sums": 0.5}, totals={"sums": 2})
    for call, message in [
        (lambda: run.plan(graph, "empty", {}), "at least one round"),
        (lambda: run.plan(graph, "free", {"a": 0}), "epsilon 0"),
        (lambda: run.plan(graph, "typo", {"a": 1}, totals={"b": 1}), "need an epsilon"),
        (lambda: run.plan(graph, "none", {"a": 1}, totals={"a": 0}), "from 1"),
        (lambda: run.release(graph, "frist", [1, 1], sensitivity=1), "not in a plan; did you mean first"),
        (lambda: run.add_up(graph, "sum", [1, 1], sensitivity=1), "did you mean sums"),
        (lambda: run.release(graph, "first", [1, 1], epsilon=0.5, sensitivity=1), "has epsilon 0.25"),
        (lambda: run.release(other, "first", [1, 1], sensitivity=1), "the part has changed"),
        (lambda: run.release(graph, "second", [1, 1], sensitivity=1), "begins with first"),
        (lambda: run.release(graph, "sums", [1, 1], sensitivity=1), "add_up"),
        (lambda: run.all(graph, "sums"), "add_up"),
        (lambda: run.neighbours(graph, "sums"), "add_up"),
        (lambda: run.add_up(graph, "first", [1, 1], sensitivity=1), "no plan has totals"),
        (lambda: run.add_up(graph, "sums", [1], sensitivity=1), "must have 2 entries"),
    ]:
        with pytest.raises((ValueError, TypeError, sg.GraphError), match=message):
            call()
    assert graph.spent == other.spent == 0
