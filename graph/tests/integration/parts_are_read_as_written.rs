//! Files of partitions: written by `split`, edited by hand, and damaged.

use std::fs;

use proptest::prelude::*;
use silhouette_fuzz::{config, disturbed};
use silhouette_graph::{EdgeList, Origin, Partition, Undeclared};

#[test]
fn an_invalid_part_is_refused_with_the_line_number() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("0.txt");
    let head = "# silhouette-graph partition 1\n";
    let vertices = "# all vertices: 1-4 9\n";
    for (text, message) in [
        (format!("{head}1 2\n"), "line 2"),
        (format!("{head}# all vertices: 4-1\n"), "line 2"),
        (format!("{head}# all vertices: 0-99999999999\n"), "line 2"),
        (format!("{head}{vertices}1 2\n3 x\n"), "line 4"),
        (format!("{head}# all vertices: 1-4 3\n"), "line 2"),
        (format!("# silhouette-graph partition 2\n{vertices}"), "line 1"),
        (format!("{head}1 2\n{vertices}"), "line 2"),
        (format!("{head}{vertices}1 5\n"), "line 3: a vertex is not among the vertices"),
        (format!("{head}{vertices}1 2\n1 3\n"), "line 4: a vertex has two lists"),
    ] {
        fs::write(&path, &text).expect("it can be written");
        let error = Partition::open(&path).expect_err(&text).to_string();
        assert!(error.contains(message), "{text}: {error}");
    }
    // By hand, in any order, with loops and repetitions.
    fs::write(&path, format!("{head}{vertices}4 1 1 4\r\n1 4 2\r\n")).expect("it can be written");
    let part = Partition::open(&path).expect("a partition");
    assert_eq!((part.vertices(), part.neighbours(0), part.neighbours(1)), (&[1, 4][..], &[2, 4][..], &[1][..]));
}

#[test]
fn a_header_that_is_almost_right_is_never_taken_for_an_edge_list() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("0.txt");
    for head in [
        "# silhouette-graph partition 1 \n# all vertices: 0-999\n",
        "\n#Silhouette Graph partition 1\n\n# All vertices : 0-999\n# mine\n",
        "# silhoutte-graph partiton 1\n# all vertcies: 0-999\n",
        "silhouette-graph partition 1\n# all vertices: 0-999\n",
        "# all vertices: 0-999\n",
    ] {
        fs::write(&path, format!("{head}17 4 18 22\n")).expect("it can be written");
        let part = Partition::open(&path).expect(head);
        assert_eq!((part.vertices(), part.all_vertices().len(), part.origin()), (&[17][..], 1_000, Origin::Declared));
    }
    for head in [
        "# silhouette-graph partition 1\n",
        "# silhouette-graph partition\n# vertices 0-999\n",
        "all vertices: 0-999\n",
    ] {
        fs::write(&path, format!("{head}17 4 18 22\n")).expect("it can be written");
        assert!(Partition::open(&path).is_err(), "{head}");
    }
}

proptest! {
    #![proptest_config(config(500))]

    /// Whatever is read has the properties that algorithms rely on.
    #[test]
    fn a_corrupted_part_is_refused_or_valid(bytes in disturbed(Just(
        b"# silhouette-graph partition 1\n# all vertices: 1-4 9\n1 2 3\n3 1 2 4\n9\n".to_vec()
    ))) {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("0.txt");
        fs::write(&path, bytes).expect("it can be written");
        if let Ok(part) = Partition::open(&path) {
            prop_assert!(part.all_vertices().is_sorted_by(|one, next| one < next));
            for (vertex, neighbours) in part.vertices().iter().zip(part.lists()) {
                let is_known = |vertex: &u64| part.all_vertices().binary_search(vertex).is_ok();
                prop_assert!(is_known(vertex) && neighbours.iter().all(is_known) && !neighbours.contains(vertex));
            }
        }
    }
}

#[test]
fn a_part_is_the_same_after_it_was_written() {
    let folder = tempfile::tempdir().expect("a folder");
    let numbered = Partition::whole(&EdgeList::parse(b"1 2\n2 3\n3 1\n3 4\n9 9\n1000000000000 3\n").expect("a graph"));
    let named = |names: &[&str]| Partition::whole(&EdgeList::of_names(names, vec![(0, 1), (1, 2), (2, 0)]));
    let graphs =
        [named(&["#a b", "say \"x\"", "all vertices: 1"]), named(&["1-4", "007", "7"]), named(&["a", "b", "c"])];
    let (declared, _) = numbered.among(numbered.vertex_set(), Undeclared::Refuse).expect("the same vertices");
    assert_eq!([&numbered, &declared].map(|graph| graph.split(1)[0].origin()), [Origin::Split, Origin::Declared]);
    let parts: Vec<_> = graphs.iter().chain([&numbered, &declared]).flat_map(|graph| graph.split(3)).collect();
    for (number, part) in parts.iter().enumerate() {
        let path = folder.path().join(number.to_string());
        part.write(&path).expect("it can be written");
        assert_eq!(&Partition::open(&path).expect("a partition"), part);
        assert!(part.write(&path).is_err(), "a partition is never overwritten");
    }
}
