//! Reads graphs in the formats of common programs, also after an editor has saved them again.

use std::{
    fs,
    io::Write as _,
    path::{Path, PathBuf},
};

use flate2::{Compression, write::GzEncoder};
use proptest::prelude::*;
use silhouette_fuzz::{config, disturbed};
use silhouette_graph::{EdgeList, EdgeListError, Partition, Vertices};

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
        ("tabs and spaces", "1\t2\n2\t3\n3\t4\n4 1\n1\t3\n5\t5\n"),
        ("indented and aligned", "\t1\t\t2\n\t2\t\t3\n\t3\t\t4\n\t4\t\t1\n\t1\t\t3\n\t5\t\t5\n"),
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
        ("pyTempNets", "time node1 node2\n10 1 2\n11 2 3\n12 3 4\n13 4 1\n14 1 3\n15 5 5\n"),
        ("column names in a comment", "# time src dst\n10 1 2\n11 2 3\n12 3 4\n13 4 1\n14 1 3\n15 5 5\n"),
        ("TGB", "edgeid,SourceId,TargetId,Weight\n0,1,2,5\n1,2,3,5\n2,3,4,5\n3,4,1,5\n4,1,3,5\n5,5,5,5\n"),
        ("R's write.table", "\"a\" \"b\"\n\"1\" 1 2\n\"2\" 2 3\n\"4\" 3 4\n\"5\" 4 1\n\"7\" 1 3\n\"8\" 5 5\n"),
        ("R's write.csv", "\"\",\"V1\",\"V2\"\n\"1\",1,2\n\"2\",2,3\n\"3\",3,4\n\"4\",4,1\n\"5\",1,3\n\"6\",5,5\n"),
        ("pandas without column names of its own", ",0,1\n0,1,2\n1,2,3\n2,3,4\n3,4,1\n4,1,3\n5,5,5\n"),
        ("an edge_index", "1 2 3 4 1 5\n2 3 4 1 3 5\n"),
        ("an edge_index through pandas", ",0,1,2,3,4,5\n0,1,2,3,4,1,5\n1,2,3,4,1,3,5\n"),
        ("a matrix in another order", ",3,1,2,5,4\n1,1,0,1,0,1\n2,1,1,0,0,0\n4,1,1,0,0,0\n3,0,1,1,0,1\n5,0,0,0,0,0\n"),
        ("Gephi with a lone vertex", "Source,Target\n1,2\n2,3\n5,\n3,4\n4,1\n1,3\n"),
        ("R with a lone vertex", "\"from\" \"to\"\n1 2\n2 3\n3 4\n4 1\n1 3\n5 NA\n"),
        ("a matrix with names", ",1,2,3,4,5\n1,0,1,1,1,0\n2,1,0,1,0,0\n3,1,1,0,1,0\n4,1,0,1,0,0\n5,0,0,0,0,0\n"),
        ("Network Repository", "%MatrixMarket matrix coordinate pattern symmetric\n5 5 5\n2 1\n3 1\n4 1\n3 2\n4 3\n"),
        ("DIMACS", "c a test\np edge 5 5\ne 1 2\ne 2 3\ne 3 4\ne 4 1\ne 1 3\n"),
        ("LDBC", "creationDate|Person1.id|Person2.id\nx|1|2\nx|2|3\nx|3|4\nx|4|1\nx|1|3\nx|5|5\n"),
        ("Neo4j", "_id,_labels,_start,_end,_type\n5,:A,,,\n,,1,2,K\n,,2,3,K\n,,3,4,K\n,,4,1,K\n,,1,3,K\n"),
        ("a note above, and joined tables", "Export\nfrom,to\n1,2\n2,3\n3,4\nfrom,to\n4,1\n1,3\n5,5\n"),
    ];
    for (program, file) in files {
        let graph = parse(file.as_bytes());
        assert_eq!((graph.vertices(), graph.edges()), (&[1, 2, 3, 4, 5][..], &EDGES[..]), "{program}");
    }
}

/// The edges of a file by name, and the doubts about it.
fn named(content: &str, columns: Option<&str>) -> (String, String) {
    let columns = columns.map(|columns| columns.parse().expect("two columns"));
    let (graph, reading) = EdgeList::parse_with(content.as_bytes(), columns.as_ref()).expect(content);
    let name = |vertex| graph.vertex_set().name(vertex);
    let edges: Vec<_> = graph.edges().iter().map(|&(one, other)| format!("{}/{}", name(one), name(other))).collect();
    (edges.join(" "), reading.doubts.concat())
}

#[test]
fn vertices_may_have_names() {
    for (file, edges) in [
        ("bo ann 0.5\nbo cy 1\n", "ann/bo bo/cy"),
        ("Source,Target,Type\nBo Li,\"Lee, Ann\",Undirected\n", "Bo Li/Lee, Ann"),
        ("who,whom\nb@x.org,a@x.org\n", "a@x.org/b@x.org"),
        ("person,friend\nbo,ann\n", "ann/bo"),
        ("node1 node2\nnode3 node4\n", "node1/node2 node3/node4"),
        ("0,1\nbo,ann\n", "ann/bo"),
        ("0,1,2\n5,6,0.5\n", "5/6"),
        ("101 102\t5\n102 103\t5\n", "101/102 102/103"),
        ("a,b,from_month,to_month\n1,2,3,4\n", "1/2"),
        ("007 8\n", "007/8"),
        ("source,target\n#b,#a\n#b,c\n# a note\nc,#a\n", "#a/#b #a/c #b/c"),
        ("#b #a\n #a #c\n", "#a/#b #a/#c"),
        ("from,to\n#a,bo\n#b,bo\n", "#a/bo #b/bo"),
        ("#src #dst\n1 2\n#3 4\n", "1/2"),
        ("115407319895631063949 5\n", "115407319895631063949/5"),
        ("1 004\t17\n", "1 004/17"),
        ("% bip unweighted\n1 1\n1 2\n", "left-1/right-1 left-1/right-2"),
        ("ann bo cy\nbo\ncy\n", "ann/bo ann/cy"),
        ("0 1 0\n1 0 1\n0 1 0\n", "0/1 1/2"),
        (",ann,bo\nann,0,2\nbo,2,0\n", "ann/bo"),
        ("3 2 0 0 0\n0 0 4 0 0\n0 0 0 0 0\n0 0 0 0 7\n0 0 0 0 0\n", "0/1 1/2 3/4"),
    ] {
        assert_eq!(named(file, None), (edges.to_owned(), String::new()), "{file}");
    }
}

#[test]
fn columns_in_doubt_are_pointed_out_and_can_be_chosen() {
    let row_numbers = "0 7 8\n1 8 9\n2 9 7\n3 7 8\n4 8 9\n5 9 7\n";
    for (file, columns, edges) in [
        (row_numbers, "2,3", "7/8 7/9 8/9"),
        ("who,whom\nann,bo\nbo,cy\ncy,ann\n", "who,whom", "ann/bo ann/cy bo/cy"),
        ("player1,player2,elo1,elo2\n1,2,3,4\n", "player1,player2", "1/2"),
        ("Time,From Bank,Payer,To Bank,Partner\n1,2,3,4,5\n", "Payer,Partner", "3/5"),
        ("buyer,seller,amount\n1,2,3\n", "Buyer,Seller", "1/2"),
    ] {
        assert!(named(file, None).1.contains("--columns"), "{file}");
        assert_eq!(named(file, Some(columns)), (edges.to_owned(), String::new()), "{file}");
    }
    for (file, columns, edges) in
        [("p,q,r\n1,2,3\n", "p,r", "1/3"), ("ann likes bo\n", "1,3", "ann/bo"), ("0 1\n2 x\n", "1,2", "0/1 2/x")]
    {
        assert!(refusal(file).contains("--columns"), "{file}");
        assert_eq!(named(file, Some(columns)).0, edges, "{file}");
    }
    assert!(named("ann bo\n#rust ann\n", None).1.contains("line 2 was skipped as a comment"));
}

#[test]
fn a_name_that_was_cut_off_is_read_below_column_names() {
    let rows = "ann,bo\nbo [sal,cy\n";
    assert_eq!(named(&format!("Source,Target\n{rows}"), None), ("ann/bo bo [sal/cy".to_owned(), String::new()));
    for file in [rows, "(source,target)\n(ann,bo)\n(bo,cy)\n", "Source,Target\nann,bo\ncy,?\n"] {
        assert!(refusal(file).contains("if it is a whole name, pass --columns"), "{file}");
    }
}

#[test]
fn bare_column_names_of_the_ends_are_trusted_among_other_columns() {
    let file = "id,Source,Target,Type,weight,book\n0,ann,bo,Undirected,3,1\n";
    assert_eq!(named(file, None), ("ann/bo".to_owned(), String::new()));
    assert!(named("employee,manager,from,to\nann,bo,2019,2021\n", None).1.contains("--columns"));
}

#[test]
fn names_that_look_alike_are_pointed_out() {
    let doubts = |name| named(&format!("from,to\nAnn Lee,bo\nbo,{name}\n"), None).1;
    assert!(doubts("ann lee").contains(r#""Ann Lee" and "ann lee" were read as two vertices"#));
    assert!(doubts("Ann\u{a0}Lee").contains(r#""Ann Lee" and "Ann\u{a0}Lee""#));
    assert_eq!(doubts("Ann Leigh"), "");
    assert!(named("\u{e9},bo\nbo,e\u{301}\n", None).1.contains("were read as two vertices"));
    assert!(named("001 2\n2 1\n", None).1.contains(r#""001" and "1""#));
}

/// A line for each of 60 edges among 20 vertices, given its number and its ends.
fn lines(line: impl Fn(u64, u64, u64) -> String) -> String {
    (0..60).map(|edge| line(edge, edge % 20 + 1, (edge * 7 + edge / 20 * 2 + 1) % 20 + 1) + "\n").collect()
}

#[test]
fn a_wrong_reading_is_caught_by_its_result() {
    for (file, doubt) in [
        (lines(|edge, one, other| format!("{one}\t_r{}\t{other}", edge % 2)), "pass --columns 1,3"),
        ("1 pp 2\n2 pp 3\n".to_owned(), "has numbers and the other has text"),
        (lines(|edge, one, other| format!("{one} {} {other}", edge % 2)), "pass --columns 1,3"),
        (lines(|edge, one, other| format!("{} {one} {other}", 1_000 + edge / 2)), "pass --columns 2,3"),
        (lines(|_, one, other| format!("{one}\t{other},{},1", other % 20 + 1)), "looks like a list"),
        ("from,to\nann,bo\nbo,ann;cy\n".to_owned(), "\"ann;cy\" was read as one vertex"),
        ("from,to,weight\nann,bo,2\nann,cy,0\n".to_owned(), "weight of 0 in column 3"),
        (lines(|edge, one, other| format!("{one} {other} {}", edge % 2)), "weight of 0 in column 3"),
        ("from,to,linked\na,b,True\na,c,False\n".to_owned(), "weight of 0 in column 3"),
        ("from,to\nann,\nbo,\n".to_owned(), "no row has two different vertices"),
        ("user_id,item_id\n1,2\n2,3\n".to_owned(), "two kinds of thing"),
        ("to,weight\n1,2\n".to_owned(), "\"weight\" seems to describe an edge"),
        (",a,b,c,d\nw,1,1,0,0\nx,0,0,0,1\ny,0,0,0,0\nz,1,0,0,0\n".to_owned(), "rows and columns have different names"),
        ("# GMT today\n1 2\n2\n3\n2 1\n3\n".to_owned(), "a vertex begins several lines"),
        (",0,1,2,3\n0,3,10,17,7\n1,11,7,14,9\n2,6,10,15,9\n3,2,4,19,9\n".to_owned(), "was read as a matrix"),
        ("0 1 2 3\n1 2 3 0\n".to_owned(), "each row was read as an edge"),
    ] {
        let (_, doubts) = named(&file, None);
        assert!(doubts.contains(doubt), "{file}: {doubts}");
    }
    assert!(named("from,to\nDE,NA\n", Some("from,to")).1.contains("\"NA\" was read as a vertex"));
}

#[test]
fn ordinary_lists_and_their_first_lines_raise_no_doubt() {
    type Line = fn(u64, u64, u64) -> String;
    // Sorted by source, so that the first lines have few sources, which are not among their targets.
    let edges = (0..40_u64).flat_map(|one| (one + 1..150).step_by(one as usize + 1).map(move |other| (one, other)));
    let edges: Vec<_> = (0_u64..).zip(edges).collect();
    let forms: [(&str, Line); 5] = [
        ("", |_, one, other| format!("{one} {other}\n")),
        ("", |edge, one, other| format!("{one} {other} {}\n", edge * 37 % 100 + 1)),
        ("", |edge, one, other| format!("{other} {one} {} {}\n", edge % 5 + 1, 1_700_000_000 + edge)),
        ("follower_id,user_id\n", |_, one, other| format!("{one},{other}\n")),
        ("from,to,time\n", |edge, one, other| format!("p{one},p{other},{edge}\n")),
    ];
    for (column_names, line) in forms {
        for length in [100, 300, edges.len()] {
            let lines: String = edges[..length].iter().map(|&(edge, (one, other))| line(edge, one, other)).collect();
            assert_eq!(named(&format!("{column_names}{lines}"), None).1, "", "{column_names}{lines}");
        }
    }
}

#[test]
fn a_few_rows_with_weights_and_times_are_edges() {
    for (file, edges) in [
        ("8 6 9 1700693983\n25 19 5 1700322249\n", "6/8 19/25"),
        ("8 6 9 1700693983 2\n", "6/8"),
        ("8 6 9 17 2\n25 19 5 18 1\n3 8 4 19 1\n", "3/8 6/8 19/25"),
    ] {
        assert_eq!(named(file, None), (edges.to_owned(), String::new()), "{file}");
    }
}

#[test]
fn declared_vertices_settle_doubts() {
    for (file, declared, edges) in
        [("1 2 7 8\n2 3 7 9\n", &["1", "2", "3"][..], 2), ("1,red\n2,red\n2,blue\n", &["1", "2", "red", "blue"], 3)]
    {
        let (graph, reading) =
            EdgeList::parse_own(file.as_bytes(), None, &Vertices::of_names(declared.to_vec())).expect(file);
        assert_eq!((graph.edges().len(), reading.doubts), (edges, Vec::new()), "{file}");
    }
}

#[test]
fn columns_are_not_guessed_if_more_than_two_have_vertices() {
    for prefix in ["p", ""] {
        let declared = Vertices::of_names((1..=20).map(|vertex| format!("{prefix}{vertex}")));
        let rows = lines(|edge, one, other| format!("{prefix}{},{prefix}{one},{prefix}{other}", edge * 3 % 20 + 1));
        let file = format!("name,friend1,friend2\n{rows}");
        let read = |columns| EdgeList::parse_own(file.as_bytes(), columns, &declared);
        assert!(matches!(read(None), Err(EdgeListError::UnknownColumns(_))), "{file}");
        assert!(read(Some(&"name,friend1".parse().expect("two columns"))).is_ok());
        // Numbers are vertices only if they are declared.
        assert_eq!(EdgeList::parse(file.as_bytes()).is_ok(), prefix.is_empty());
    }
}

#[test]
fn a_further_column_of_zeros_and_ones_raises_no_doubt() {
    for (header, prefix) in
        [("Source,Target", "p"), ("Source,Target", ""), ("person1,person2", ""), ("husband,wife", "p")]
    {
        let declared = Vertices::of_names((0..=20).map(|vertex| format!("{prefix}{vertex}")));
        let rows = lines(|edge, one, other| format!("{prefix}{one},{prefix}{other},{}", edge % 3 % 2));
        let (_, reading) =
            EdgeList::parse_own(format!("{header},Married\n{rows}").as_bytes(), None, &declared).expect(header);
        assert_eq!((reading.source, reading.doubts), (format!("columns {}", header.replace(',', " and ")), Vec::new()));
    }
}

fn sample(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples").join(name)
}

fn sample_text(name: &str) -> String {
    fs::read_to_string(sample(name)).expect(name)
}

#[test]
fn declared_vertices_do_not_hide_a_wrong_column_of_a_whole_graph() {
    let declared = Vertices::of_names(sample_text("numbers.txt").lines());
    // Two hubs, so that the ends of the edges have few vertices in common.
    let hubs = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&hubs, lines(|edge, one, _| format!("{} {} {} 1", edge / 30 + 1, edge % 2 + 1, one + 2)))
        .expect("a file");
    for file in [&sample("05-layer-first.edges"), hubs.path()] {
        let (_, reading) = Partition::open_among(file, None, Some(&declared)).expect("a graph");
        assert!(reading.expect("an edge list").doubts.concat().contains("pass --columns 2,3"), "{}", file.display());
    }
}

#[test]
fn metis_is_refused_with_any_weights_and_with_lines_of_equal_length() {
    for file in [
        &*sample_text("06-metis-regular.graph"),
        &*sample_text("07-metis-weights.graph"),
        "4 4\n2 4\n% a comment\n1 3\n2 4\n3 1\n",
        "5 4\n2 5\n1 4\n\n2 5\n4 1\n",
        "4 4 001\n2 9 4 0.5\n1 9 3 7\n2 7 4 6\n3 6 1 0.5\n",
        "3 2 10\n70 2\n80 1 3\n90 2\n",
        "3 2 111 2\n1 70 71 2 5\n1 80 81 1 5 3 6\n1 90 91 2 6\n",
    ] {
        assert!(refusal(file).contains("METIS"), "{file}");
    }
    // As many edges as vertices, below a line with their numbers.
    assert!(EdgeList::parse(b"4 4\n1 2\n2 3\n3 4\n4 1\n").is_ok());
}

#[test]
fn stored_zeros_of_a_matrix_are_pointed_out() {
    assert!(named(&sample_text("08-explicit-zeros.mtx"), None).1.contains("a value of 0"));
    for (field, entry, is_zero) in [
        ("integer", "2 1 0", true),
        ("real", "2 1 -0.000e+00", true),
        ("complex", "2 1 0 0.0", true),
        ("complex", "2 1 0 1.5", false),
        ("real", "2 2 0.0", false),
        ("pattern", "2 1", false),
    ] {
        let (_, doubts) = named(&format!("%%MatrixMarket matrix coordinate {field} general\n2 2 1\n{entry}\n"), None);
        assert_eq!(doubts.contains("a value of 0"), is_zero, "{entry}");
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
    for (file, message) in [
        ("0 1\n2 x\n", "line 2 does not have two vertices: it has text"),
        ("0 1\r\r-1 2\r", "line 3 does not have two vertices: it has text, a sign"),
        ("Source,Target\n1,2\n\"a\nb\",3\n", "line 3 does not have two vertices: a name has a line break"),
        ("1\n2\n3\n", "line 1 does not have two"),
        ("from,to\nann,bo\nExported today\n", "line 3 does not have two"),
        ("1 0.5\n2 0.25\n", "line 1 does not have two vertices: it has a fraction"),
        ("(1, 2)\n(2, 3)\n", "line 1 does not have two vertices: a field has an unmatched bracket"),
        ("('a', 1) ('b', 'c') 1\n", "the tuple (0, 1) in double quotes"),
        ("1 2;\n2 3;\n", "ends with punctuation"),
        ("2020-01-01 10:00:07 3 5\n", "line 1 does not have two vertices: it has a date"),
        ("1,2\n#N/A,3\n", "line 2 does not have two vertices: it has an error of a spreadsheet"),
        ("ann,bo\nNaN,bo\n", "line 2 does not have two vertices: it has a missing value"),
        ("# GMT today\n0 1\n15 {}\n15 0\n", "looks like a multiline adjacency list"),
        ("Source,Target\n4.91513E+11,4.91512E+11\n", "line 2 has a rounded number"),
        ("from,to\nann,bo\nLee, Ann,bo\n", "line 3 has 3 fields, but there are 2 column names"),
        ("from,to,note\n1,2,\"open\n2,3,x\n3,4,x\n", "line 2 opens a quote"),
        ("0 1 0 1 1\n1 0 0 0 1\n1 1 0 0 0\n", "looks like a matrix"),
        ("<?xml version='1.0'?>\n<graphml>\n", "looks like GraphML"),
        ("1 ann\n2 bo\n#\n1 2\n2 1\n", "line 1 does not have two vertices: it has text"),
        ("graph [\n  node [ id 0 ]\n]\n", "looks like GML"),
        ("digraph G {\n a -> b\n}\n", "looks like Graphviz DOT"),
        ("*Vertices 2\n*Edges\n1 2\n", "looks like Pajek"),
        ("{\"source\": 1, \"target\": 2}\n", "looks like JSON"),
        ("# silhouette-graph partition 1 \n# all vertices: 0-9\n1 2\n", "looks like a worker's partition"),
    ] {
        assert!(refusal(file).contains(message), "{file}: {}", refusal(file));
    }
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
    #![proptest_config(config(256))]

    #[test]
    fn any_lines_are_a_graph_or_an_error(
        banner in prop::sample::select(vec!["", "# GMT \n", "%%MatrixMarket matrix coordinate\n"]),
        lines in "([0-9]{1,2}|[,;| \t\"{#%xab.-]|\r|\n){0,40}",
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
