"""Graphs as other libraries hold them."""

import warnings
from fractions import Fraction
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd
import polars as pl
import pytest

import silhouette_graph as sg

GRAPH = nx.convert_node_labels_to_integers(nx.petersen_graph())
PAIRS = np.array(GRAPH.edges)


def edges_of(part: sg.Partition) -> set[frozenset[Any]]:
    lists = zip(part.vertices.tolist(), part.neighbours, strict=True)
    return {frozenset((vertex, other)) for vertex, others in lists for other in others.tolist()}


FORMS = {
    "networkx": GRAPH,
    "edges with attributes": GRAPH.edges(data=True),
    "a view of edges": GRAPH.edges,
    "a generator": (edge for edge in GRAPH.edges),
    "an edge_index": PAIRS.T,
    "floats": PAIRS.astype(float),
    "a sparse matrix": nx.to_scipy_sparse_array(GRAPH),
    "a dense matrix": nx.to_numpy_array(GRAPH),
    "a frame of edges": nx.to_pandas_edgelist(GRAPH).assign(weight=0.5).iloc[:, ::-1],
    "a frame of two columns": pd.DataFrame(PAIRS, dtype="Int64"),
    "a frame that is a matrix": nx.to_pandas_adjacency(GRAPH),
    "a matrix with columns in another order": nx.to_pandas_adjacency(GRAPH).iloc[:, ::-1],
    "a directed matrix with weights and a loop": pd.DataFrame(np.triu(nx.to_numpy_array(GRAPH) + np.eye(10)) * 7),
    "edges with weights": [(one, other, 0.5) for one, other in GRAPH.edges],
    "a dictionary of lists": nx.to_dict_of_lists(GRAPH),
    "a dictionary of dictionaries": nx.to_dict_of_dicts(GRAPH),
}


@pytest.mark.parametrize("form", FORMS)
def test_a_graph_is_the_same_in_every_form(form: str) -> None:
    assert edges_of(sg.Partition.from_edges(FORMS[form])) == set(map(frozenset, GRAPH.edges))


@pytest.mark.parametrize("names", [list("abcd"), list("1234"), [-1, 0, 2**70, 5], [(0, 0), (0, 1), (1, 0), "x"]])
def test_results_have_the_vertices_that_were_given(names: list[Any]) -> None:
    graph = nx.complete_graph(names[:3])
    graph.add_node(names[3])
    part, run = sg.Partition.from_edges(graph, budget=3000), sg.in_memory()
    assert run.core_numbers(part, epsilon=1000).to_pandas().to_dict() == nx.core_number(graph)
    assert set(run.densest_subgraph(part, epsilon=1000).vertices) == set(names[:3])
    assert set(run.low_out_degree_order(part, epsilon=1000)) == set(names)


def test_columns_in_doubt_are_chosen_by_name(tmp_path: Path) -> None:
    frame = pd.DataFrame({"p": ["ann"], "q": ["bo"], "r": ["cy"], "weight": [1]})
    with pytest.raises(ValueError, match="columns="):
        sg.Partition.from_edges(frame)
    frame.to_csv(tmp_path / "edges.csv")
    with pytest.raises(ValueError, match="columns="):
        sg.Partition(tmp_path / "edges.csv")
    assert sg.Partition.from_edges(frame, columns=("p", "r")).vertices.tolist() == ["ann", "cy"]
    assert sg.Partition(tmp_path / "edges.csv", columns=("p", "r")).vertices.tolist() == ["ann", "cy"]
    frame.drop(columns="r").to_csv(tmp_path / "edges.csv")
    with pytest.warns(sg.GraphWarning, match="columns="):
        sg.Partition(tmp_path / "edges.csv")


@pytest.mark.parametrize(
    "edges",
    [[(1, None)], [(1, 2.5)], np.array([[1, np.nan]]), np.array([[2.0**60, 1]]), [(1, "1")], ["ab"], np.ones((4, 3))],
    ids=str,
)
def test_what_could_give_a_wrong_graph_is_refused(edges: Any) -> None:
    with pytest.raises(ValueError, match=r"vert|two columns"):
        sg.Partition.from_edges(edges)


@pytest.mark.parametrize(
    ("columns", "doubt"),
    [
        ({"buyer": ["ann"], "seller": ["bo"], "amount": [3]}, "names leave open"),
        ({"from": ["ann", "bo"], "to": ["bo", "cy"], "weight": [1.5, 0]}, "weight of 0"),
        ({"user_id": [1, 2], "item_id": [2, 3]}, "two kinds of thing"),
        ({"from": ["ann", "bo"], "to": ["bo", "ann;cy"]}, "looks like a list"),
        ({"from": ["Ann", "bo"], "to": ["bo", "ann"]}, "two vertices"),
    ],
)
def test_a_frame_gets_the_warnings_of_its_file(columns: dict[str, Any], doubt: str, tmp_path: Path) -> None:
    frame = pd.DataFrame(columns)
    frame.to_csv(tmp_path / "edges.csv", index=False)
    with pytest.warns(sg.GraphWarning, match=doubt) as of_file:
        sg.Partition(tmp_path / "edges.csv")
    with pytest.warns(sg.GraphWarning) as of_frame:
        sg.Partition.from_edges(frame)
    assert [f"edges.csv: {each.message}" for each in of_frame] == [str(each.message) for each in of_file]


@pytest.mark.parametrize(
    "rows",
    [
        [[8, 6, 9, 1700693983], [25, 19, 5, 1700322249], [3, 8, 1, 1700322250]],
        [[1, 2, 3, 4, 5, 6], [2, 3, 4, 5, 6, 1]],
        [[1, 2, 3, 4, 5, 6, 7], [2, 3, 4, 5, 6, 7, 1]],
        [[0, 2, 0, 0], [0, 0, 3, 0], [0, 0, 0, 4], [5, 0, 0, 0]],
        [[1, 2, 0, 0], [2, 3, 5, 0], [3, 4, 0, 7], [4, 1, 0, 0]],
    ],
    ids=["wide edges", "a short edge_index", "an edge_index", "a directed matrix", "edges with many zeros"],
)
def test_an_array_has_the_graph_and_the_warnings_of_its_file(rows: list[list[int]], tmp_path: Path) -> None:
    np.savetxt(tmp_path / "edges.txt", rows, fmt="%d")
    with warnings.catch_warnings(record=True) as of_file:
        warnings.simplefilter("always")
        expected = edges_of(sg.Partition(tmp_path / "edges.txt"))
    with warnings.catch_warnings(record=True) as of_array:
        warnings.simplefilter("always")
        assert edges_of(sg.Partition.from_edges(np.array(rows))) == expected
    assert [f"edges.txt: {each.message}" for each in of_array] == [str(each.message) for each in of_file]


def test_a_large_matrix_or_edge_index_is_read_whole() -> None:
    ring = nx.cycle_graph(300)
    matrix = nx.to_pandas_adjacency(ring)
    for form in (matrix.to_numpy(), matrix.iloc[::-1], matrix.reset_index(), np.array(ring.edges).T):
        assert edges_of(sg.Partition.from_edges(form)) == set(map(frozenset, ring.edges))


def test_a_row_of_a_frame_without_a_target_is_a_vertex() -> None:
    part = sg.Partition.from_edges(pd.DataFrame({"from": [1, 3], "to": [2, None]}))
    assert (part.vertices.tolist(), part.edges) == ([1, 2, 3], 1)


def test_two_rows_that_can_be_read_in_two_ways_warn() -> None:
    rows = [(1, 2, 5), (2, 3, 7)]
    with pytest.warns(sg.GraphWarning, match="each row was read as an edge"):
        assert sg.Partition.from_edges(rows).vertices.tolist() == [1, 2, 3]
    with pytest.warns(sg.GraphWarning, match="each column was read as an edge"):
        assert sg.Partition.from_edges(np.array(rows)).edges == 3
    assert sg.Partition.from_edges(np.array(rows), columns=(1, 2)).edges == 2
    with pytest.warns(sg.GraphWarning, match="pass a data frame"):
        sg.Partition.from_edges({"from": [1, 2], "to": [2, 3]})


def test_a_name_may_have_what_it_may_have_in_a_file(tmp_path: Path) -> None:
    names = ["Ann\N{NO-BREAK SPACE}Lee", "b\N{ZERO WIDTH JOINER}o"]
    part = sg.Partition.create(tmp_path / "mine.txt", [names], vertices=names, own=names, budget=1)
    assert (part.vertices.tolist(), part.edges) == (names, 1)


def test_a_frame_of_vertices_names_workers_as_a_file_does(tmp_path: Path) -> None:
    people = pd.DataFrame({"name": ["ann", "bo"], "party": ["north", "south"]})
    assert [file.stem for file in sg.split([], to=tmp_path, vertices=people, budget=1)] == ["north", "south"]
    with pytest.raises(ValueError, match="differ only in spelling"):
        sg.split([], to=tmp_path / "other", vertices={"ann": "north", "bo": "North"}, budget=1)


def test_columns_of_a_polars_frame_can_be_chosen() -> None:
    frame = pl.DataFrame({"p": ["ann"], "q": ["bo"], "r": ["cy"]})
    assert sg.Partition.from_edges(frame, columns=("p", "r")).vertices.tolist() == ["ann", "cy"]


def test_any_number_is_an_epsilon_and_is_rounded_down() -> None:
    epsilons = [1 / 3, Fraction(2, 3), 0.3, np.float32(0.1), np.linspace(0.1, 1, 10)[2], np.int64(100)]
    found = sg.simulate(GRAPH, "degrees", epsilon=epsilons, runs=1).epsilon
    assert found == ["0.333333", "0.666666", "0.3", "0.1", "0.3", "100"]
    for epsilon in (0, -1, 1e-9, float("nan"), float("inf")):
        with pytest.raises(ValueError, match=r"epsilon|decimal"):
            sg.simulate(GRAPH, "degrees", epsilon=epsilon)


PAYMENTS = nx.gnm_random_graph(120, 500, seed=1, directed=True)
OWNERS = {vertex: "north" if vertex % 3 else "south" for vertex in PAYMENTS}
SOUTH = [vertex for vertex in PAYMENTS if OWNERS[vertex] == "south"]
OUTGOING = list(PAYMENTS.out_edges(SOUTH))


@pytest.mark.parametrize(
    ("edges", "doubt"),
    [
        (OUTGOING, "incoming edges may be missing.*accept_doubts=True"),
        (nx.DiGraph(OUTGOING), "incoming edges may be missing"),
        (pd.DataFrame(list(PAYMENTS.in_edges(SOUTH)), columns=["from", "to"]), "outgoing edges may be missing"),
        ([], "none of this party's vertices has an edge"),
    ],
)
def test_an_incomplete_export_is_refused(edges: Any, doubt: str, tmp_path: Path) -> None:
    with pytest.raises(ValueError, match=doubt):
        sg.Partition.create(tmp_path / "south.txt", edges, vertices=OWNERS, worker="south", budget=1)


def test_an_undirected_graph_is_not_taken_for_an_export_of_one_direction(tmp_path: Path) -> None:
    # With the own vertices first, networkx gives the own end of each edge first.
    graph = nx.empty_graph(sorted(SOUTH, key=lambda vertex: vertex % 7))
    graph.add_edges_from([*OUTGOING, *PAYMENTS.in_edges(SOUTH)])
    for edges in graph, graph.edges, graph.edges(data=True):
        part = sg.Partition.create(tmp_path / "south.txt", edges, vertices=OWNERS, worker="south", budget=1)
        assert edges_of(part) == set(map(frozenset, graph.edges))


def test_declared_vertices_do_not_hide_a_wrong_column_of_a_whole_graph(tmp_path: Path) -> None:
    rows = [(index // 200, one, other) for index, (one, other) in enumerate(PAYMENTS.edges) if other > 0]
    with pytest.raises(ValueError, match=r"columns=\(2, 3\)"):
        sg.split(rows, to=tmp_path, vertices=OWNERS, budget=1)


def test_simulate_says_how_to_simulate_a_function() -> None:
    function: Any = edges_of
    with pytest.raises(TypeError, match="call it with in_memory"):
        sg.simulate(GRAPH, function, epsilon=1)
