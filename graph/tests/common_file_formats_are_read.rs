//! Reads graphs in the formats of common programs, also after an editor has saved them again.

use std::io::Write as _;

use flate2::{Compression, write::GzEncoder};
use proptest::prelude::*;
use silhouette_fuzz::{config, disturbed};
use silhouette_graph::{EdgeList, EdgeListError};

/// Four vertices in a ring with one chord, and a fifth by itself with a loop.
const EDGES: [(u64, u64); 5] = [(1, 2), (1, 3), (1, 4), (2, 3), (3, 4)];

fn parse(content: &[u8]) -> EdgeList {
    EdgeList::parse(content).unwrap_or_else(|error| {
        unreachable!("{error}: {}", String::from_utf8_lossy(content));
    })
}

fn refusal(content: &str) -> String {
    EdgeList::parse(content.as_bytes()).expect_err(content).to_string()
}

fn gzipped(content: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(content).expect("writing to memory cannot fail");
    encoder.finish().expect("writing to memory cannot fail")
}

#[test]
fn a_graph_is_the_same_from_every_program() {
    let files = [
        ("SNAP", "# Nodes: 5 Edges: 6\r\n# FromNodeId\tToNodeId\r\n1\t2\r\n2\t3\r\n3\t4\r\n4\t1\r\n1\t3\r\n5\t5\r\n"),
        ("SNAP, both directions and times", "1 2 100\n2 1 101\n2 3 102\n3 4 103\n4 1 104\n1 3 105\n5 5 106\n"),
        (
            "Matrix Market",
            "%%MatrixMarket matrix coordinate pattern symmetric\n% made by hand\n5 5 5\n2 1\n3 1\n4 1\n3 2\n4 3\n",
        ),
        ("OGB", "1,2\n2,3\n3,4\n4,1\n1,3\n5,5\n"),
        ("Gephi", "Source,Target,Type,Weight\n1,2,Undirected,-1\n2,3,\"a, b\",2\n3,4,,0.5\n4,1,,1\n1,3,,1\n5,5,,1\n"),
        (
            "Excel where the comma is the decimal sign",
            "Weight;Source;Target\r\n0,5;1;2\r\n1;2;3\r\n1;3;4\r\n1;4;1\r\n1;1;3\r\n1;5;5\r\n",
        ),
        ("Excel with its separator", "sep=;\r\nSource;Target\r\n1;2\r\n2;3\r\n3;4\r\n4;1\r\n1;3\r\n5;5\r\n"),
        ("pandas with the numbers of rows", ",id_1,id_2\n0,1,2\n1,2,3\n2,3,4\n3,4,1\n4,1,3\n5,5,5\n"),
        ("numpy.savetxt", "1.000e+00 2.000e+00\n2.0 3.0\n3.0 4.0\n4.0 1.0\n1.0 3.0\n5.0 5.0\n"),
        ("NetworkX write_edgelist", "1 2 {'delay': 18.5, 'on': 1}\n2 3 {}\n3 4 {}\n4 1 {}\n1 3 {}\n5 5 {}\n"),
        ("NetworkX write_adjlist", "#graph.py\n# GMT Wed Jul  5 06:59:31 2017\n# \n1 2 4 3\n2 3\n3 4\n4\n5\n"),
        ("a list of neighbours without its comments", "1 2 4 3\n2 3\n3 4\n4\n5\n"),
    ];
    for (program, file) in files {
        let graph = parse(file.as_bytes());
        assert_eq!((graph.vertices(), graph.edges()), (&[1, 2, 3, 4, 5][..], &EDGES[..]), "{program}");
    }
}

#[test]
fn a_line_that_counts_vertices_and_edges_is_not_an_edge() {
    let edges = |vertex| format!("{} {vertex}\n{0} {}\n", vertex % 40 + 1, vertex / 2 + 1);
    let edges = (1..=40).map(edges).collect::<Vec<_>>().concat();
    let graph = parse(edges.as_bytes());
    assert_eq!(graph.vertices().len(), 40);
    for counts in ["40 80\n", "40 40 80\n", "40 25571 0 0 1\n"] {
        assert_eq!(parse(format!("{counts}{edges}").as_bytes()), graph, "{counts}");
    }
    assert_eq!(parse(b"5 4\n1 2 9\n2 3 9\n3 4 9\n4 5 9\n").edges(), [(1, 2), (2, 3), (3, 4), (4, 5)]);
    // Here it may as well be an edge.
    assert_eq!(parse(b"3 2\n1 2\n2 3\n3 1\n").edges(), [(1, 2), (1, 3), (2, 3)]);
}

#[test]
fn a_weight_is_not_a_neighbour() {
    let ring = parse(b"1 2 1\n2 3 1\n3 4 1\n4 5 1\n5 1 1\n");
    assert_eq!(ring.edges(), [(1, 2), (1, 5), (2, 3), (3, 4), (4, 5)]);
    assert!(refusal("1 2 3\n2 3\n").contains("edges or vertices with their neighbours"));
}

#[test]
fn invalid_input_is_refused_with_its_line_or_format() {
    assert_eq!(refusal("0 1\n2 x\n"), "line 2 is not two vertex numbers");
    assert_eq!(refusal("0 1\r\r-1 2\r"), "line 3 is not two vertex numbers");
    assert_eq!(refusal("Source,Target\n1,2\n\"a\nb\",3\n"), "line 3 is not two vertex numbers");
    assert_eq!(refusal("1\n2\n3\n"), "line 1 is not two vertex numbers");
    assert!(matches!(EdgeList::parse(b"# nothing\n"), Err(EdgeListError::Empty)));
    let matrix = |rest| refusal(&format!("%%MatrixMarket matrix {rest}"));
    assert!(matrix("array real general\n2 2\n1\n0\n0\n1\n").contains("square matrix in coordinate format"));
    assert!(matrix("coordinate real general\n2 3 1\n1 2 0.5\n").starts_with("line 2 declares a non-square matrix"));
    assert!(matrix("coordinate real general\n3 3 2\n1 2 0.5\n").contains("declares 2 entries but has 1"));
    assert!(matrix("coordinate pattern general\n99999999999 99999999999 1\n1 2\n").contains("more than"));
    assert!(refusal("5 5\n2 3 4\n1 3\n2 4 1\n3 1\n").contains("METIS"));
}

proptest! {
    #![proptest_config(config(1_000))]

    #[test]
    fn a_corrupted_list_is_a_graph_or_an_error(
        content in disturbed(prop::sample::select(vec![
            b"# Nodes: 5 Edges: 3\n1\t2\n2\t3\n5\t5\n".to_vec(),
            b"%%MatrixMarket matrix coordinate pattern symmetric\n5 5 2\n2 1\n3 1\n".to_vec(),
            b"Source,Target,Type\r\n1,2,\"a, b\"\r\n2,3,\r\n".to_vec(),
            gzipped(b"1 2 {'delay': 18.5}\n2 3 {}\n"),
        ])),
    ) {
        if let Ok(graph) = EdgeList::parse(&content) {
            prop_assert!(!graph.vertices().is_empty());
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn any_lines_are_a_graph_or_an_error(
        banner in prop::sample::select(vec!["", "# GMT \n", "%%MatrixMarket matrix coordinate\n"]),
        lines in "([0-9]{1,2}|[,; \t\"{#%x.-]|\r|\n){0,40}",
    ) {
        if let Ok(graph) = EdgeList::parse(format!("{banner}{lines}").as_bytes()) {
            prop_assert!(graph.vertices().is_sorted_by(|one, next| one < next));
            prop_assert!(graph.edges().is_sorted_by(|one, next| one < next));
            let is_vertex = |vertex| graph.vertices().binary_search(vertex).is_ok();
            prop_assert!(graph.edges().iter().all(|(one, other)| one < other && is_vertex(one) && is_vertex(other)));
        }
    }

    /// Saving a list in an editor, or adding comments, does not change the graph.
    #[test]
    fn a_list_that_was_saved_again_is_the_same_graph(
        edges in prop::collection::vec((0_u64..50, 0_u64..50), 1..40),
        end in prop::sample::select(vec!["\n", "\r\n", "\r"]),
        separator in prop::sample::select(vec![" ", "\t", ",", ";", ", ", "  "]),
        mark: bool,
        blank: bool,
        last_end: bool,
        gzip: bool,
    ) {
        let lines = |separator, end: &str| {
            edges.iter().map(|(one, other)| format!("{one}{separator}{other}{end}")).collect::<Vec<_>>().concat()
        };
        let clean = lines(" ", "\n");
        let again = lines(separator, &end.repeat(if blank { 2 } else { 1 }));
        let again = if mark { format!("\u{feff}{again}") } else { again };
        let again = if last_end { &again[..] } else { again.trim_end() };
        let again = if gzip { gzipped(again.as_bytes()) } else { again.as_bytes().to_vec() };
        prop_assert_eq!(parse(&again), parse(clean.as_bytes()));
    }
}
