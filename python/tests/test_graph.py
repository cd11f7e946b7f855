"""What the graph library computes, with networkx as oracle."""

import os
import pickle
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path
from typing import get_args

import networkx as nx
import numpy as np
import pytest

import silhouette_graph as sg
from forks import run_forked
from nodes import PROGRAMS
from silhouette_client import LocalNode

NOISELESS = 100_000
"""An epsilon for which noise is 0, but for a chance of less than e^-1000."""


@pytest.fixture(params=[1, 2, 3])
def friends(request: pytest.FixtureRequest) -> nx.Graph:
    """A small graph with many triangles and several cores."""
    return nx.powerlaw_cluster_graph(150, 4, 0.5, seed=request.param)


def whole(graph: nx.Graph) -> sg.Partition:
    return sg.Partition.from_edges(list(graph.edges), vertices=graph.nodes, budget=NOISELESS * 10)


def test_a_partition_is_the_graph(friends: nx.Graph) -> None:
    friends.add_node(1000)
    part = whole(friends)
    assert part.vertices.tolist() == part.all_vertices.tolist() == sorted(friends)
    assert part.degrees.tolist() == [friends.degree[vertex] for vertex in sorted(friends)]
    assert [each.tolist() for each in part.neighbours] == [sorted(friends[vertex]) for vertex in sorted(friends)]


def test_results_without_noise_are_exact(friends: nx.Graph) -> None:
    part, cores = whole(friends), nx.core_number(friends)
    degrees = sg.in_memory("degrees").degrees(part, epsilon=NOISELESS)
    assert dict(zip(degrees.vertex.tolist(), degrees.value.tolist(), strict=True)) == dict(friends.degree)
    assert (degrees.edges, degrees.edges.standard_error) == (friends.number_of_edges(), 0)
    assert sum(each.vertices for each in degrees.histogram) == pytest.approx(len(friends))
    estimated = sg.in_memory("cores").core_numbers(part, epsilon=NOISELESS, releases=20)
    assert dict(zip(estimated.vertex.tolist(), estimated.value.tolist(), strict=True)) == cores
    triangles = sg.in_memory("triangles").triangles(part, epsilon=NOISELESS)
    assert triangles == pytest.approx(sum(nx.triangles(friends).values()) / 3, rel=1e-3)


def test_totals_without_noise_are_exact(friends: nx.Graph) -> None:
    part, run = whole(friends), sg.in_memory()
    assert run.clustering_coefficient(part, epsilon=NOISELESS) == pytest.approx(nx.transitivity(friends), rel=1e-5)
    run.triangles(part, epsilon=NOISELESS)
    assert part.spent == NOISELESS
    counts = nx.degree_histogram(friends)
    bins = run.degree_histogram(part, epsilon=NOISELESS).to_pandas()
    assert bins.vertices.tolist() == [
        sum(counts[least : greatest + 1]) for least, greatest, _ in bins.itertuples(index=False)
    ]
    assert bins.vertices.sum() == len(friends)

    groups = {vertex: vertex % 11 for vertex in friends}
    nx.set_node_attributes(friends, groups, "group")
    # networkx counts both ends of an edge within a group.
    ends = nx.attribute_mixing_matrix(friends, "group", mapping={each: each for each in range(11)}, normalized=False)
    table = run.edges_between_groups(part, groups, epsilon=NOISELESS).to_pandas()
    assert table.index.tolist() == list(range(11))
    assert table.to_numpy().tolist() == (ends - np.diag(np.diag(ends)) / 2).tolist()


def test_katz_centrality_without_noise_is_exact(friends: nx.Graph) -> None:
    part, run = whole(friends), sg.in_memory()
    for damping, refine in [(None, False), (0.02, True)]:
        found = run.katz_centrality(part, epsilon=NOISELESS * 10, damping=damping, releases=12, refine=refine)
        exact = nx.katz_centrality_numpy(friends, alpha=found.damping, normalized=False)
        assert found.to_pandas().to_dict() == pytest.approx(exact, rel=1e-3)
    with pytest.warns(sg.GraphWarning, match="only for a damping below"):
        run.katz_centrality(part, epsilon=NOISELESS * 10, damping=0.5, releases=12)


def test_wrong_groups_cost_nothing(tmp_path: Path) -> None:
    part, run = whole(nx.path_graph(3)), sg.in_memory()
    for groups, error in [
        ({0: "a", 1: "b"}, ValueError),
        ({0: "a", 1: "b", 2: None}, ValueError),
        (["a", "b", "a"], TypeError),
        (tmp_path / "missing.csv", FileNotFoundError),
    ]:
        with pytest.raises(error):
            run.edges_between_groups(part, groups, epsilon=1)
    assert part.spent == 0
    (tmp_path / "people.csv").write_text("id,worker,team\n0,w,a\n1,w,b\n2,w,a\n")
    assert run.edges_between_groups(part, tmp_path / "people.csv", by="team", epsilon=NOISELESS)["b", "a"] == 2


def test_a_dense_subgraph_is_as_dense_as_it_says(friends: nx.Graph) -> None:
    found = sg.in_memory().densest_subgraph(whole(friends), epsilon=NOISELESS)
    inside = friends.subgraph(found.vertices.tolist())
    assert found.density == pytest.approx(inside.number_of_edges() / len(inside), rel=0.01)
    assert found.density >= friends.number_of_edges() / len(friends)


def test_an_order_has_few_neighbours_behind_each(friends: nx.Graph) -> None:
    order = sg.in_memory().low_out_degree_order(whole(friends), epsilon=NOISELESS).tolist()
    assert sorted(order) == sorted(friends)
    place = {vertex: index for index, vertex in enumerate(order)}
    behind = [sum(place[other] > place[vertex] for other in friends[vertex]) for vertex in friends]
    assert max(behind) < max(degree for _, degree in friends.degree)


def split(graph: nx.Graph, folder: Path, workers: int, budget: str) -> list[Path]:
    nx.write_edgelist(graph, folder / "friends.txt", data=False)
    return sg.split(folder / "friends.txt", workers, folder / "parts", vertices=graph.nodes, budget=budget)


def test_workers_compute_together_over_a_cluster(friends: nx.Graph, endpoint: str, tmp_path: Path) -> None:
    files = split(friends, tmp_path, 3, "1000000")
    name = tmp_path.name

    def work(worker: int) -> sg.VertexValues:
        part = sg.Partition(files[worker])
        with sg.connect(endpoint, run=name, worker=f"worker-{worker}", workers=3, packed=True) as run:
            return run.core_numbers(part, epsilon=NOISELESS, releases=20)

    with ThreadPoolExecutor() as threads:
        results = list(threads.map(work, range(3)))
    found = {vertex: core for each in results for vertex, core in zip(each.vertex, each.value, strict=True)}
    assert found == nx.core_number(friends)


def test_a_budget_is_kept(friends: nx.Graph, tmp_path: Path) -> None:
    [file] = split(friends, tmp_path, 1, "1")
    part = sg.Partition(file)
    first = sg.in_memory("first").degrees(part, epsilon="0.75")
    assert (part.budget, part.spent) == (1, Decimal("0.75"))
    with pytest.raises(sg.GraphError) as caught:
        sg.in_memory("second").degrees(part, epsilon=0.5)
    assert caught.value.reason == "BUDGET_EXCEEDED"
    assert [(release.run, release.round, release.epsilon) for release in part.releases] == [
        ("first", "degrees", Decimal("0.75"))
    ]
    # A worker that starts over publishes what it has published, for the same cost.
    again = sg.Partition(file)
    assert sg.in_memory("first").degrees(again, epsilon="0.75").value.tolist() == first.value.tolist()
    assert again.spent == part.spent == Decimal("0.75")


def open_in_another_process(file: Path) -> subprocess.CompletedProcess[str]:
    program = f"import silhouette_graph as sg; print(sg.Partition({str(file)!r}).spent)"
    return subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)


def test_a_with_block_frees_the_ledger_although_an_error_keeps_the_partition(friends: nx.Graph, tmp_path: Path) -> None:
    [file] = split(friends, tmp_path, 1, "1")

    def overspend() -> None:
        with sg.Partition(file) as part:
            for _ in range(2):
                sg.in_memory().degrees(part, epsilon=0.75)

    with pytest.raises(sg.GraphError) as caught:
        overspend()
    assert open_in_another_process(file).stdout == "0.75\n"
    assert caught.value.reason == "BUDGET_EXCEEDED"


def test_a_shared_ledger_stays_locked_until_its_last_partition_is_closed(friends: nx.Graph, tmp_path: Path) -> None:
    [file] = split(friends, tmp_path, 1, "1")
    first, second = sg.Partition(file), sg.Partition(file)
    first.close()
    first.close()
    assert "Partition.close()" in open_in_another_process(file).stderr
    sg.in_memory().degrees(second, epsilon=1)
    second.close()
    assert open_in_another_process(file).stdout == "1\n"


def test_closing_does_not_renew_a_budget_in_memory() -> None:
    with sg.Partition.from_edges([(1, 2)]) as part:
        sg.in_memory().degrees(part, epsilon=1)
    with pytest.raises(ValueError, match="is closed"):
        sg.in_memory().degrees(part, epsilon=1)
    assert "2 of 2 vertices, without an open ledger" in repr(part)


def test_a_ledger_belongs_to_one_process(friends: nx.Graph, tmp_path: Path) -> None:
    [file] = split(friends, tmp_path, 1, "1")
    part = sg.Partition(file)
    assert "in use by another process" in open_in_another_process(file).stderr
    run_forked(spend_in_vain, part)
    assert part.spent == 0


def spend_in_vain(part: sg.Partition) -> None:
    with pytest.raises(RuntimeError, match="forked"):
        sg.in_memory().degrees(part, epsilon=1)


def test_only_private_values_are_published(friends: nx.Graph) -> None:
    part, run = whole(friends), sg.in_memory()
    with pytest.raises(TypeError):
        run.publish(part, part.degrees)  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="whole numbers"):
        run.release(part, "halves", part.degrees / 2, epsilon=1, sensitivity=1)
    with pytest.raises(sg.GraphError):
        run.publish(part, run.release(part, "short", [1, 2], epsilon=1, sensitivity=1))
    run.publish(part, run.release(part, "degrees", part.degrees, epsilon=NOISELESS, sensitivity=1))
    assert run.all(part, "degrees").value.tolist() == part.degrees.tolist()
    sums = [int(values.sum()) for values in run.neighbours(part, "degrees")]
    assert sums == [sum(friends.degree[other] for other in friends[vertex]) for vertex in sorted(friends)]


def test_private_queries_read_the_same_as_downloads_and_mark_what_they_cap(endpoint: str, tmp_path: Path) -> None:
    part = sg.Partition(*split(nx.star_graph(4), tmp_path, 1, "1000000"))
    with sg.connect(endpoint, run="star", worker="w0", workers=1, queries=3, trust="any-node") as run:
        cores = run.core_numbers(part, epsilon=NOISELESS)
    assert (cores.value.tolist(), cores.capped.tolist()) == ([1] * 5, [True] + [False] * 4)


def test_a_single_endpoint_is_trusted_only_on_request_or_if_it_is_the_programs_own(
    endpoint: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    part = sg.Partition(*split(nx.complete_graph(9), tmp_path, 1, "1000000"))
    monkeypatch.setenv("PATH", str(PROGRAMS), prepend=os.pathsep)
    with LocalNode() as node:
        for queries, call in [(2, sg.Run.core_numbers), (None, sg.Run.triangles)]:
            run = sg.connect(endpoint, run="clique", worker="w0", workers=1, queries=queries)
            with run, pytest.raises(ValueError, match='trust="any-node"'):
                call(run, part, epsilon=NOISELESS)
        assert part.spent == 0
        with sg.connect(node.endpoint, run="clique", worker="w0", workers=1, queries=2) as run:
            assert run.core_numbers(part, epsilon=NOISELESS).value.tolist() == [8] * 9
    assert [release.round for release in part.releases] == ["degrees"]


def test_wrong_input_is_explained(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        sg.Partition(tmp_path / "missing.txt")
    (tmp_path / "prose.txt").write_text("no graph at all\n")
    with pytest.raises(ValueError, match="prose"):
        sg.Partition(tmp_path / "prose.txt")
    with pytest.raises(ValueError, match="two columns"):
        sg.Partition.from_edges(np.zeros((4, 3), dtype=int))
    with pytest.raises(ValueError, match="epsilon"):
        sg.Partition.from_edges([(1, 2)], budget="1.23456789")
    assert sg.Partition.from_edges([]).neighbours == []


def test_results_are_series_and_can_be_kept(friends: nx.Graph) -> None:
    cores = sg.in_memory().core_numbers(whole(friends), epsilon=1)
    series = cores.to_pandas()
    assert series.index.name == "vertex"
    assert series.to_dict() == dict(zip(cores.vertex, cores.value, strict=True))
    assert pickle.loads(pickle.dumps(cores)).value.tolist() == cores.value.tolist()
    triangles = sg.in_memory().triangles(pickle.loads(pickle.dumps(whole(friends))), epsilon=1)
    assert pickle.loads(pickle.dumps(triangles)).standard_error == triangles.standard_error > 0


def test_simulations_show_what_noise_costs(friends: nx.Graph, tmp_path: Path) -> None:
    nx.write_edgelist(friends, tmp_path / "friends.txt", data=False)
    for algorithm in get_args(sg.Algorithm):
        found = sg.simulate(tmp_path / "friends.txt", algorithm, epsilon=["0.1", 1000], runs=3).to_pandas()
        assert found.index.tolist() == [0.1] * 3 + [1000] * 3
    simulated = sg.simulate(whole(friends), "degrees", epsilon=["0.1", 1000])
    assert "mean absolute error" in simulated.plot()._repr_svg_()
    assert repr(simulated).split()[:5] == ["epsilon", "measure", "median", "min", "max"]
    errors = simulated.to_pandas()["mean absolute error"]
    assert errors[0.1].min() > errors[1000].max() == 0
    with pytest.raises(ValueError, match="no algorithm"):
        sg.simulate(whole(friends), "k-core", epsilon=1)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="whole graph"):
        sg.simulate(sg.Partition(split(friends, tmp_path, 2, "1")[0]), "degrees", epsilon=1)


def test_a_confidential_result_is_compared_with_own_degrees() -> None:
    star = nx.star_graph(3)
    kept, published = sg.simulate(star, "cores", epsilon=1, runs=2), sg.simulate(star, "published-cores", epsilon=1)
    assert [run["mean factor"] for run in kept.own_degrees] == [1.5, 1.5]
    assert "own degrees" in repr(kept)
    assert "own degrees" in kept.plot().svg
    assert "own degrees" not in repr(published) + published.plot().svg


@pytest.mark.filterwarnings("error")
def test_a_large_simulation_warns_before_it_begins() -> None:
    with pytest.raises(sg.GraphWarning, match="try fewer workers"):
        sg.simulate(nx.path_graph(3000), "triangles", epsilon=1, runs=1, workers=3000)


def test_a_plot_replaces_only_a_plot(tmp_path: Path) -> None:
    plot, logo = sg.simulate([(1, 2)], "degrees", epsilon=1, runs=1).plot(), '<svg width="1"></svg>'
    (tmp_path / "logo.svg").write_text(logo)
    with pytest.raises(FileExistsError, match="remove the file, or choose another name"):
        plot.save(tmp_path / "logo.svg")
    assert (tmp_path / "logo.svg").read_text() == logo
    plot.save(tmp_path / "plot.svg")
    plot.save(tmp_path / "plot.svg")
