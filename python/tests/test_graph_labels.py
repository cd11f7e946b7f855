"""Arguments with labels are matched to vertices by those labels."""

import pickle
from collections.abc import Callable
from pathlib import Path
from types import MappingProxyType
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd
import pytest
import xarray as xr

import silhouette_graph as sg

NOISELESS = 1000
OWNERS = {"cy": "south", "ann": "north", "bo": "north"}
FORMS: dict[str, Callable[[nx.Graph], Any]] = {
    "a Series": lambda graph: pd.Series(dict(graph.degree)),
    "a Series of floats": lambda graph: pd.Series(dict(graph.degree), dtype=float),
    "a dictionary": lambda graph: dict(graph.degree),
    "a view of networkx": lambda graph: graph.degree,
    "xarray": lambda graph: xr.DataArray(pd.Series(dict(graph.degree))),
    "a result": lambda graph: sg.VertexValues(np.fromiter(graph, object), np.array([*dict(graph.degree).values()])),
}


def whole(edges: Any) -> sg.Partition:
    return sg.Partition.from_edges(edges, budget=10 * NOISELESS)


def released(part: sg.Partition, values: Any, sensitivity: Any = 1) -> list[int]:
    return sg.in_memory().release(part, "own", values, epsilon=NOISELESS, sensitivity=sensitivity).values.tolist()


@pytest.mark.parametrize("names", [[2, 0, 1], ["cy", "ann", "bo"], ["10", "8", "9"], [(1, 0), (0, 0), (0, 1)]], ids=str)
@pytest.mark.parametrize("form", FORMS)
def test_each_vertex_gets_its_own_value(form: str, names: list[Any]) -> None:
    star = nx.star_graph(names)
    assert released(whole(star), FORMS[form](star)) == [1, 1, 2]


def test_an_edge_that_reorders_a_series_changes_only_the_values_of_its_ends() -> None:
    edges = list(nx.barabasi_albert_graph(100, 2, seed=1).edges - {(98, 99)})
    graphs = nx.Graph(edges), nx.Graph([(98, 99), *edges])
    before, after = (released(whole(graph), pd.Series(dict(graph.degree))) for graph in graphs)
    assert np.subtract(after, before).tolist() == [0] * 98 + [1, 1]


@pytest.mark.parametrize("labels", [["ann"], ["ann", "secret"], ["ann", "bo", "secret"], ["ann", "bo", "bo"]], ids=str)
@pytest.mark.parametrize("argument", ["values", "sensitivity"])
def test_wrong_labels_are_refused_for_free_and_not_shown(argument: str, labels: list[str]) -> None:
    part = whole([("ann", "bo")])
    with pytest.raises(sg.GraphError, match=f"{argument}= has missing, extra or repeated labels") as caught:
        released(part, **{"values": [1, 1], argument: pd.Series(1, index=labels)})
    assert (caught.value.reason, part.spent, "secret" in str(caught.value)) == ("VALUES_MISFIT", 0, False)


@pytest.mark.parametrize("names", [[2, 0, 1], [0, 1, 2], ["cy", "ann", "bo"]], ids=str)
@pytest.mark.parametrize("argument", ["values", "sensitivity"])
def test_a_list_is_refused_in_any_order_of_networkx(argument: str, names: list[Any], tmp_path: Path) -> None:
    star = nx.star_graph(names)
    own = sg.Partition.create(tmp_path / "own.txt", star, vertices=names, own=names, budget=10 * NOISELESS)
    for part in (whole(star), whole(nx.to_dict_of_lists(star)), pickle.loads(pickle.dumps(whole(star))), own):
        with pytest.raises(TypeError, match=f"{argument}= is a list.*pass a dictionary"):
            released(part, **{"values": star.degree, argument: [star.degree(vertex) for vertex in star]})
        assert part.spent == 0
        assert released(part, part.degrees) == part.degrees.tolist()


def test_a_series_whose_index_only_counts_rows_is_refused() -> None:
    with pytest.raises(sg.GraphError, match="missing, extra or repeated labels"):
        released(whole([(1, 2)]), pd.Series([5, 7]))


def test_each_vertex_gets_the_noise_of_its_own_sensitivity() -> None:
    part = whole([(0, 1), (1, 2)])
    for sensitivity in ([1, 1, 2**40], pd.Series({2: 2**40, 0: 1, 1: 1})):
        assert np.flatnonzero(released(part, [0, 0, 0], sensitivity)).tolist() == [2]


def test_an_omitted_sensitivity_is_refused() -> None:
    with pytest.raises(TypeError, match="sensitivity"):
        sg.in_memory().release(whole([(1, 2)]), "own", [1000, 1000], epsilon=1)  # type: ignore[call-arg]


def test_only_whole_numbers_and_booleans_get_noise() -> None:
    part = whole([(1, 2)])
    for wrong in ([1, 0.5], [1, np.nan], [1, np.inf], [1, None], ["1", "2"]):
        with pytest.raises(TypeError, match="whole numbers"):
            released(part, wrong)
    for sensitivity in (0, -1, [1, 0], 2**41):
        with pytest.raises(ValueError, match="sensitivity between 1 and"):
            released(part, [1, 1], sensitivity)
    assert part.spent == 0
    assert released(part, np.array([True, False]), 1.0) == [1, 0]


@pytest.mark.parametrize(
    "vertices",
    [MappingProxyType(OWNERS), pd.Series(OWNERS), pd.DataFrame({"age": 30, "worker": OWNERS})],
    ids=["a mapping", "a Series", "a frame"],
)
def test_workers_are_matched_to_declared_vertices(vertices: Any, tmp_path: Path) -> None:
    files = sg.split([("ann", "cy")], 2, tmp_path, vertices=vertices, budget=1)
    assert {vertex: file.stem for file in files for vertex in sg.Partition(file).vertices} == OWNERS


def test_further_vertices_may_be_labels_and_warn_if_in_doubt() -> None:
    for vertices in (pd.DataFrame({"worker": OWNERS}), pd.Series(OWNERS, name="worker")):
        assert sg.Partition.from_edges([], vertices=vertices).vertices.tolist() == sorted(OWNERS)
    with pytest.warns(sg.GraphWarning, match="not from the index"):
        sg.Partition.from_edges([], vertices=pd.Series({"ann": "a@x.org"}))


@pytest.mark.parametrize("form", [dict, pd.Series])
def test_a_mask_selects_a_partys_own_vertices(form: Any, tmp_path: Path) -> None:
    own = form({vertex: worker == "north" for vertex, worker in OWNERS.items()})
    part = sg.Partition.create(tmp_path / "north.txt", [("ann", "bo")], vertices=list(OWNERS), own=own, budget=1)
    assert part.vertices.tolist() == ["ann", "bo"]


def test_groups_and_matrices_keep_their_labels() -> None:
    path = nx.path_graph(OWNERS)
    nx.set_node_attributes(path, OWNERS, "site")
    part = whole(xr.DataArray(nx.to_pandas_adjacency(path)))
    for groups in (pd.Series(OWNERS), path.nodes(data="site")):
        assert sg.in_memory().edges_between_groups(part, groups, epsilon=NOISELESS)["north", "north"] == 1


@pytest.mark.usefixtures("endpoint")
@pytest.mark.parametrize("packed", [False, True])
@pytest.mark.parametrize("queries", [None, 4])
def test_neighbours_say_which_vertices_they_are(queries: int | None, packed: bool, tmp_path: Path) -> None:
    values = {name: ord(name) for name in "abcdefgh"}
    part = sg.Partition(*sg.split(nx.star_graph(values), 1, tmp_path, vertices=list(values), budget=NOISELESS))
    with sg.connect(run=tmp_path.name, worker="w0", workers=1, queries=queries, packed=packed, trust="any-node") as run:
        run.publish(part, run.release(part, "own", values, epsilon=NOISELESS, sensitivity=1))
        neighbours = run.neighbours(part, "own")
    assert len(neighbours[0]) == (queries or 7)
    assert neighbours[0].tolist() == [values[name] for name in neighbours.vertices[0]]
    assert (neighbours[-1].tolist(), neighbours.vertices[-1].tolist()) == ([values["a"]], ["a"])
