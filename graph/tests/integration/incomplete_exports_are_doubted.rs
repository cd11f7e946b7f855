//! Making a partition finds doubts if a party's edges look incomplete, and stays silent about sound files in any order.

use std::{fs, path::Path};

use silhouette_graph::{EdgeList, Partition, Undeclared, VertexList};

type Edge = (u64, u64);

const VERTICES: u64 = 300;

fn doubts(edges: &[u8], vertices: &[u8], worker: &str) -> String {
    let list = VertexList::parse(vertices).expect("a list of vertices");
    let (edges, reading) = EdgeList::parse_own(edges, None, list.vertices()).expect("an edge list");
    let made = Partition::of_party_with(&edges, &list, &list.workers()[worker], Undeclared::Refuse);
    [reading.doubts, made.expect("a partition").1.doubts].concat().concat()
}

/// Payments between random vertices, in random directions.
fn payments() -> Vec<Edge> {
    let end =
        |number: u64| u64::from(u16::from_le_bytes(blake3::hash(&number.to_le_bytes()).as_bytes().as_chunks().0[0]));
    let edges = (0..900).map(|edge| (end(2 * edge) % VERTICES, end(2 * edge + 1) % VERTICES));
    edges.filter(|(one, other)| one != other).collect()
}

fn sorted(edges: &[Edge]) -> Vec<Edge> {
    edges.iter().map(|&(one, other)| (one.min(other), one.max(other))).collect()
}

/// The doubts of a party whose export turns each edge into some rows, given whether each end is its own.
fn of_export(
    edges: &[Edge],
    (prefix, owner, party): (&str, fn(u64) -> u64, u64),
    export: impl Fn(Edge, [bool; 2]) -> Vec<Edge>,
) -> String {
    let people: Vec<_> = (0..VERTICES).map(|vertex| format!("{prefix}{vertex},w{}\n", owner(vertex))).collect();
    let rows = edges.iter().flat_map(|&(one, other)| export((one, other), [one, other].map(|end| owner(end) == party)));
    let rows: Vec<_> = rows.map(|(one, other)| format!("{prefix}{one},{prefix}{other}\n")).collect();
    let (edges, people) = (format!("from,to\n{}", rows.concat()), format!("name,worker\n{}", people.concat()));
    doubts(edges.as_bytes(), people.as_bytes(), &format!("w{party}"))
}

fn row_if(is_listed: bool, edge: Edge) -> Vec<Edge> {
    is_listed.then_some(edge).into_iter().collect()
}

const fn in_turn(vertex: u64) -> u64 {
    vertex % 3
}

const fn in_ranges(vertex: u64) -> u64 {
    vertex * 3 / VERTICES
}

#[test]
fn the_sample_exports_are_doubted_only_if_they_are_incomplete() {
    let read = |name| fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples").join(name)).expect(name);
    let of_south = |name| doubts(&read(name), &read("people.csv"), "south");
    assert!(of_south("01-outgoing-only.csv").contains("the incoming edges may be missing"));
    assert!(of_south("02-failed-export.csv").contains("none of this party's vertices has an edge"));
    assert_eq!([of_south("03-complete.csv"), of_south("04-own-end-first.txt")], ["", ""]);
}

#[test]
fn an_export_of_one_direction_or_of_nothing_is_doubted_without_a_figure() {
    for edges in [payments(), sorted(&payments())] {
        for party in [("", in_turn as fn(u64) -> u64, 0), ("user", in_turn, 2), ("", in_ranges, 1)] {
            for (warning, expected) in [
                (of_export(&edges, party, |edge, [from, _]| row_if(from, edge)), "the incoming edges may be missing"),
                (of_export(&edges, party, |edge, [_, to]| row_if(to, edge)), "the outgoing edges may be missing"),
                (of_export(&edges, party, |_, _| Vec::new()), "none of this party's vertices has an edge"),
            ] {
                assert!(warning.contains(expected) && !warning.contains(char::is_numeric), "{party:?}: {warning}");
            }
        }
    }
}

#[test]
fn complete_exports_are_not_doubted() {
    let ascending = sorted(&payments());
    let descending: Vec<_> = ascending.iter().map(|&(one, other)| (other, one)).collect();
    let as_it_is = |edge, [from, to]: [bool; 2]| row_if(from || to, edge);
    let neighbours =
        |(one, other), [from, to]: [bool; 2]| [row_if(from, (one, other)), row_if(to, (other, one))].concat();
    let own_end_first =
        |(one, other), [from, to]: [bool; 2]| row_if(from || to, if from { (one, other) } else { (other, one) });
    for (prefix, owner) in [("", in_turn as fn(u64) -> u64), ("", in_ranges), ("user", in_ranges)] {
        for party in (0..3).map(|party| (prefix, owner, party)) {
            for edges in [&payments(), &ascending, &descending] {
                assert_eq!(
                    [of_export(edges, party, as_it_is), of_export(edges, party, neighbours)],
                    ["", ""],
                    "{party:?}"
                );
            }
            assert_eq!(of_export(&ascending, party, own_end_first), "", "{party:?}");
        }
    }
}

#[test]
fn a_small_party_may_have_no_edges_and_customers_may_only_pay() {
    assert_eq!(of_export(&[], ("", |vertex| u64::from(vertex < 10), 1), |_, _| Vec::new()), "");
    let to_shops = |edge, [from, to]: [bool; 2]| row_if(from && !to, edge);
    assert_eq!(of_export(&payments(), ("", in_turn, 0), to_shops), "");
}
