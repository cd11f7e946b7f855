"""No way of using the graph library forgets a budget, or publishes a party's contacts."""

import asyncio
import logging
import pickle
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from functools import partial
from logging.handlers import QueueHandler
from pathlib import Path
from queue import Queue
from typing import Any

import networkx as nx
import pandas as pd
import pytest

import silhouette_graph as sg
from silhouette_client import Client

PEOPLE = pd.DataFrame({"name": ["ann", "bo", "cy", "di"], "worker": ["north", "north", "south", "south"]})
EDGES = {"north": [("ann", "bo"), ("ann", "cy"), ("bo", "cy")], "south": [("ann", "cy"), ("bo", "cy"), ("cy", "di")]}


def party(folder: Path, worker: str) -> sg.Partition:
    return sg.Partition.create(folder / f"{worker}.txt", EDGES[worker], vertices=PEOPLE, worker=worker, budget=1000)


def reason(caught: pytest.ExceptionInfo[sg.GraphError]) -> str:
    return caught.value.reason


def test_a_cluster_needs_declared_vertices_and_a_ledger_on_disk(client: Client, tmp_path: Path) -> None:
    (tmp_path / "mine.txt").write_text("1 2\n")
    party(tmp_path, "north")
    shutil.copy(tmp_path / "north.txt", tmp_path / "copy.txt")
    for graph, expected in [
        (sg.Partition.from_edges([(1, 2)]), "VERTICES_NOT_DECLARED"),
        (sg.Partition.from_edges([(1, 2)], vertices=[1]), "VERTICES_NOT_DECLARED"),
        (sg.Partition(tmp_path / "mine.txt"), "VERTICES_NOT_DECLARED"),
        (sg.Partition.from_edges([(1, 2)], vertices=range(5)), "LEDGER_MISSING"),
        (sg.Partition(tmp_path / "copy.txt"), "LEDGER_MISSING"),
    ]:
        with sg.connect(run="refused", worker="w0", workers=1) as run, pytest.raises(sg.GraphError) as caught:
            run.degrees(graph, epsilon=1)
        assert reason(caught) == expected
    assert not [round for round in client.list_rounds() if round.id.startswith("refused/")]


@pytest.mark.usefixtures("endpoint")
def test_parties_agree_before_they_pay(tmp_path: Path) -> None:
    def work(worker: str, epsilon: int) -> pd.Series[int] | str:
        with sg.connect(run="parties", worker=worker, workers=list(EDGES)) as run:
            try:
                return run.core_numbers(party(tmp_path, worker), epsilon=epsilon).to_pandas()
            except sg.GraphError as error:
                return error.reason

    with ThreadPoolExecutor() as threads:
        assert list(threads.map(work, EDGES, [1000, 10])) == ["WORKERS_DISAGREE"] * 2
        assert [party(tmp_path, worker).spent for worker in EDGES] == [0, 0]
        assert pd.concat(threads.map(work, EDGES, [1000, 1000])).to_dict() == {"ann": 2, "bo": 2, "cy": 2, "di": 1}


@pytest.mark.usefixtures("endpoint")
def test_a_waiting_party_logs_who_is_late(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    records: Queue[logging.LogRecord] = Queue()
    monkeypatch.setattr(logging.getLogger("silhouette_graph"), "handlers", [QueueHandler(records)])

    def work(worker: str) -> None:
        with sg.connect(run="late", worker=worker, workers=list(EDGES), deadline=120) as run:
            run.degrees(party(tmp_path, worker), epsilon=1)

    with ThreadPoolExecutor() as threads:
        north = threads.submit(work, "north")
        assert records.get(timeout=120).getMessage().endswith("late/agreement-1 is still waiting for south")
        work("south")
        north.result()


def test_a_partition_can_be_looked_at_while_its_run_waits(client: Client, tmp_path: Path) -> None:
    async def look() -> None:
        north = party(tmp_path, "north")
        async with sg.connect_async(run="waits", worker="north", workers=list(EDGES), deadline=1) as run:
            waiting = asyncio.create_task(run.degrees(north, epsilon=1))
            while "waits/agreement-1" not in [round.id for round in await asyncio.to_thread(client.list_rounds)]:
                assert not waiting.done()
            assert (repr(north).endswith("spent 0 of 1000>"), waiting.done()) == (True, False)
            with pytest.raises(sg.GraphError, match="waiting for south"):
                await waiting

    asyncio.run(look())


@pytest.mark.parametrize(
    "call",
    ["sg.connect(**run).degrees(graph, epsilon=1)", "asyncio.run(sg.connect_async(**run).degrees(graph, epsilon=1))"],
    ids=["blocking", "asyncio"],
)
def test_nobody_pays_for_a_party_that_got_ctrl_c(call: str, client: Client, tmp_path: Path) -> None:
    name, north = tmp_path.name, party(tmp_path, "north")
    party(tmp_path, "south")

    def wait_in_vain() -> None:
        run = sg.connect(run=name, worker="north", workers=2, deadline=0.1)
        with run, pytest.raises(sg.GraphError, match="still waiting"):
            run.degrees(north, epsilon=1)

    # A process that a shell has started in the background would ignore the signal.
    program = f"""
import asyncio, signal, silhouette_graph as sg
signal.signal(signal.SIGINT, signal.default_int_handler)
graph, run = sg.Partition("south.txt"), dict(run="{name}", worker="south", workers=2, deadline=120)
{call}"""
    wait_in_vain()
    with subprocess.Popen([sys.executable, "-c", program], cwd=tmp_path) as south:
        confirmation = f"{name}/agreement-1/confirmation"
        while not any(round.id == confirmation and round.workers_published for round in client.list_rounds()):
            assert south.poll() is None
        south.send_signal(signal.SIGINT)
    wait_in_vain()
    assert north.spent == 0


def test_runs_in_memory_draw_new_noise_and_keep_graphs_apart() -> None:
    path, run = sg.Partition.from_edges(zip(range(99), range(1, 100), strict=True), budget=4), sg.in_memory()
    first, second = (sg.in_memory().degrees(path, epsilon=1).value.tolist() for _ in range(2))
    assert first != second
    run.degrees(path, epsilon=1)
    run.core_numbers(path, epsilon=1)
    other = sg.Partition.from_edges([(0, vertex) for vertex in range(1, 100)])
    with pytest.raises(sg.GraphError) as caught:
        run.degrees(other, epsilon=1)
    assert (reason(caught), path.spent, other.spent) == ("RUN_REUSED", 4, 0)


def test_a_release_that_is_repeated_with_other_values_warns() -> None:
    graph, run = sg.Partition.from_edges([(1, 2)]), sg.in_memory()
    first = run.release(graph, "own", [1, 1], epsilon=1, sensitivity=1)
    with pytest.warns(sg.GraphWarning, match="drawn before"):
        assert run.release(graph, "own", [0, 0], epsilon=1, sensitivity=1).values.tolist() == first.values.tolist()


def test_a_ledger_that_was_made_again_is_the_one_that_is_charged(tmp_path: Path) -> None:
    def split() -> sg.Partition:
        return sg.Partition(*sg.split([(1, 2)], 1, tmp_path / "parts", vertices=[1, 2], budget=1))

    old = split()
    shutil.rmtree(tmp_path / "parts")
    new = split()
    sg.in_memory().degrees(new, epsilon=0.5)
    assert '"epsilon":"0.5"' in (tmp_path / "parts/0.ledger/spent.jsonl").read_text()
    assert pickle.loads(pickle.dumps(new)).spent == Decimal("0.5")
    with pytest.raises(sg.GraphError) as caught:
        sg.in_memory().degrees(old, epsilon=0.5)
    assert reason(caught) == "LEDGER_REPLACED"


def test_vertices_that_were_taken_from_the_edges_spend_no_ledger(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="vertices="):
        sg.split([(1, 2)], 1, tmp_path, budget=1)
    assert not list(tmp_path.iterdir())
    [file] = sg.split([(1, 2)], 1, tmp_path, vertices=[1, 2], budget=1)
    file.write_text(file.read_text().replace("vertices: ", "vertices: +"))
    with pytest.raises(sg.GraphError) as caught:
        sg.in_memory().degrees(sg.Partition(file), epsilon=1)
    assert reason(caught) == "VERTICES_NOT_DECLARED"


def test_doubted_edges_get_a_ledger_only_if_their_owner_insists(tmp_path: Path) -> None:
    pairs, people = pd.DataFrame({"from": [1, 2], "to": [2, 3], "weight": [1, 0]}), [1, 2, 3]
    pairs.to_csv(file := tmp_path / "pairs.csv", index=False)
    with pytest.warns(sg.GraphWarning, match="weight of 0"):
        simulated = sg.Partition.from_edges(pairs)
    calls: list[Any] = [
        partial(sg.split, pairs, 1, tmp_path / "a", budget=1),
        partial(sg.split, file, 1, tmp_path / "b", budget=1),
        partial(sg.split, simulated, 1, tmp_path / "c", budget=1),
        partial(sg.Partition.create, tmp_path / "d/0.txt", pairs, own=people, budget=1),
        partial(sg.Partition.create, tmp_path / "e/0.txt", file, own=people, budget=1),
        partial(sg.Partition.from_edges, pairs, ledger=tmp_path / "a/0.ledger"),
    ]
    for call in calls:
        before = set(tmp_path.iterdir())
        with pytest.raises(ValueError, match=r"weight of 0.*accept_doubts=True"):
            call(vertices=people)
        assert set(tmp_path.iterdir()) == before
        with pytest.warns(sg.GraphWarning, match="weight of 0"):
            call(vertices=people, accept_doubts=True)


def test_an_edge_list_never_uses_the_ledger_of_a_part(tmp_path: Path) -> None:
    (tmp_path / "north.csv").write_text("from,to\nann,bo\n")
    north = party(tmp_path, "north")
    sg.in_memory().degrees(sg.Partition(tmp_path / "north.csv"), epsilon=1)
    assert north.spent == 0


def test_a_part_is_replaced_while_it_is_open_and_keeps_its_ledger(tmp_path: Path) -> None:
    def create(**arguments: Any) -> sg.Partition:
        edges = [("ann", "bo"), ("ann", "ed"), ("bo", "fay")]
        return sg.Partition.create(tmp_path / "all.txt", edges, own=arguments["vertices"], **arguments)

    with pytest.raises(ValueError, match=r"2 of the contacts .*skip_undeclared=True"):
        create(vertices=["ann", "bo"], budget=2)
    with pytest.warns(sg.GraphWarning, match="2 of the contacts"):
        first = create(vertices=["ann", "bo"], budget=2, skip_undeclared=True)
    sg.in_memory().degrees(first, epsilon=1.5)
    people = ["ann", "bo", "ed", "fay"]
    with pytest.raises(sg.GraphError, match="replace=True"):
        create(vertices=people, budget=2)
    with pytest.raises(ValueError, match="cannot be changed"):
        create(vertices=people, budget=3, replace=True)
    second = create(vertices=people, replace=True)
    assert (first.edges, second.edges, second.spent, second.budget) == (1, 3, Decimal("1.5"), 2)


def test_the_new_owner_of_a_vertex_inherits_what_was_spent(tmp_path: Path) -> None:
    whole = sg.Partition(*sg.split([(1, 2)], 1, tmp_path, vertices=[1, 2], budget=2))
    sg.in_memory().degrees(whole, epsilon=1.5)
    parts = map(sg.Partition, sg.split([(1, 2)], 2, tmp_path, vertices=[1, 2], replace=True))
    assert [(part.spent, part.budget) for part in parts] == [(Decimal("1.5"), 2)] * 2


def test_vertices_from_a_partys_own_graph_are_refused(tmp_path: Path) -> None:
    mine = nx.star_graph(6)
    with pytest.raises(ValueError, match="who its contacts are"):
        sg.Partition.create(tmp_path / "a.txt", mine, vertices=mine.nodes, own=[0], budget=1)
    sg.Partition.create(tmp_path / "b.txt", mine, vertices=range(20), own=[0], budget=1)


def test_a_folder_has_one_ledger_for_each_vertex(tmp_path: Path) -> None:
    sg.split([(1, 2)], 1, tmp_path, vertices=[1, 2], budget=1)
    message = r"0\.ledger is the ledger of some of the same vertices.*replace=True"
    with pytest.raises(ValueError, match=message):
        sg.split([(1, 2)], to=tmp_path, vertices={1: "north", 2: "south"}, budget=1)
    with pytest.raises(ValueError, match=message):
        sg.Partition.create(tmp_path / "june.txt", [(1, 2)], vertices=[1, 2], own=[1, 2], budget=1)
