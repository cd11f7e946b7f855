//! `silhouette-graph` without a cluster: what it says about its input, what it charges, and which files it writes.

#![cfg(feature = "cli")]

use std::{fs, os::unix::fs::PermissionsExt as _, process::Command};

use serde_json::{Value, json};
use silhouette_graph::{Ledger, Local, Sensitivity};
use tempfile::TempDir;

/// A folder with `calls.txt`, its vertices in `all.txt`, and that graph as the single partition `p/0.txt`, whose budget is 1.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().expect("a folder"));
        let calls = "time node1 node2\n100 ann bo\n101 bo cy\n102 cy ann\n103 cy di\n";
        fs::write(folder.0.path().join("calls.txt"), calls).expect("a file");
        folder.write("all.txt", "ann\nbo\ncy\ndi\n");
        let (_, messages) = folder.run("split calls.txt --vertices all.txt --workers 1 --to p", 0);
        assert!(messages.contains("4 vertices in 1 partition,") && !messages.contains("warning"), "{messages}");
        folder
    }

    /// Returns standard output and standard error.
    fn run(&self, line: &str, code: i32) -> (String, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_silhouette-graph"));
        let output = command.args(line.split(' ')).current_dir(&self.0).output().expect("it runs");
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
        [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("text")).into()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).expect("the file is there")
    }

    fn write(&self, name: &str, content: &str) {
        fs::write(self.0.path().join(name), content).expect("a file");
    }

    fn remove(&self, name: &str) {
        fs::remove_file(self.0.path().join(name)).expect("the file is there");
    }

    /// Runs a command that must fail with this in its message.
    fn refuses(&self, line: &str, message: &str) {
        let (_, messages) = self.run(line, 1);
        assert!(messages.contains(message), "{line}: {messages}");
    }

    /// What the ledger of a file has spent, as in `0.5 of 1`.
    fn spent(&self, file: &str) -> String {
        self.run(&format!("ledger {file}"), 0).1.replace("spent ", "").trim().to_owned()
    }

    /// Charges a ledger, as a run would.
    fn spend(&self, ledger: &str, epsilon: &str) {
        let mut ledger = Ledger::open(self.0.path().join(ledger)).expect("a ledger");
        let (run, epsilon) = (Local::new_name().expect("a name"), epsilon.parse().expect("an epsilon"));
        ledger.release(&run, "degrees", vec![0], &Sensitivity::ONE, epsilon).expect("it is in the budget");
    }
}

#[test]
fn a_command_says_what_it_has_read() {
    for command in ["degrees calls.txt --epsilon 1", "simulate cores calls.txt --epsilon 1"] {
        let (_, messages) = Folder::new().run(command, 0);
        assert!(messages.starts_with("read 4 vertices and 4 edges from columns node1 and node2\n"), "{messages}");
    }
}

#[test]
fn a_partition_that_cannot_be_read_is_not_taken_for_a_removed_one() {
    let folder = Folder::new();
    folder.write("people.csv", "vertex,worker\nann,0\nbo,0\ncy,1\ndi,1\n");
    folder.run("split calls.txt --vertices people.csv --to q", 0);
    folder.write("people.csv", "vertex,worker\nann,0\nbo,0\ncy,0\ndi,0\n");
    folder.remove("q/1.txt");
    // Unlike a missing permission, a link to itself is an obstacle for root, too.
    std::os::unix::fs::symlink("1.txt", folder.0.path().join("q/1.txt")).expect("a link");
    folder.refuses("split calls.txt --vertices people.csv --to q --replace", "symbolic links");
}

#[test]
fn a_simulation_says_how_many_workers_it_has_and_keeps_errors_apart_from_results() {
    let folder = Folder::new();
    let (results, messages) = folder.run("clustering calls.txt --epsilon 1", 0);
    assert!(messages.contains("simulating 1 worker;"), "{messages}");
    let (results, errors) = results.split_once("\n\nACCURACY").expect("two tables");
    assert!(!results.contains("error") && errors.contains("relative error of the coefficient"), "{results}{errors}");
    assert!(folder.run("simulate triangles calls.txt --epsilon 1 --workers 3", 0).1.contains("simulating 3 workers;"));
}

#[test]
fn a_confidential_result_is_compared_with_a_partys_own_degrees() {
    let folder = Folder::new();
    // One of the four vertices has degree 3 and core number 2, so the degrees are off by a mean factor of 1.125.
    for (command, measure, own_degrees) in [
        ("cores", "mean factor", " 1.125"),
        ("simulate cores", "mean factor", " 1.125"),
        ("katz", "refined rank correlation", " 1"),
        ("simulate katz", "refined rank correlation", " 1"),
    ] {
        let (table, messages) = folder.run(&format!("{command} calls.txt --epsilon 1"), 0);
        assert!(table.contains("OWN DEGREES") && messages.contains("confidential"), "{table}{messages}");
        assert!(table.lines().any(|line| line.contains(measure) && line.ends_with(own_degrees)), "{table}");
    }
    let (rows, messages) = folder.run("simulate cores calls.txt --epsilon 1 --format csv --plot r.svg", 0);
    assert!(rows.starts_with("epsilon,measure,median,least,greatest\n") && rows.lines().count() == 4, "{rows}");
    assert!(messages.contains("own degrees give 1.125"), "{messages}");
    assert!(folder.read("r.svg").contains("own degrees"));
}

#[test]
fn core_numbers_that_may_be_published_are_simulated_with_the_flag_that_publishes_them() {
    let folder = Folder::new();
    let (table, messages) = folder.run("simulate cores calls.txt --publish --epsilon 1 --plot r.svg", 0);
    assert!(!table.contains("OWN DEGREES") && !messages.contains("confidential"), "{table}{messages}");
    assert!(folder.read("r.svg").contains("published-cores of calls.txt"));
    folder.refuses("simulate degrees calls.txt --publish --epsilon 1", "--publish is only for cores");
}

#[test]
fn publishing_from_a_part_charges_its_ledger_without_a_cluster_too() {
    let folder = Folder::new();
    assert!(folder.run("cores p/0.txt --epsilon 100 --publish --output x.tsv", 1).1.contains("only 1 of the ledger"));
    assert!(!folder.0.path().join("x.tsv").exists());
    let (results, messages) = folder.run("cores p/0.txt --epsilon 0.25 --publish --local 2", 0);
    assert!(!messages.contains("4 edges"), "{messages}");
    assert!(!results.contains("error") && !results.contains("greatest"), "{results}");
    assert!(folder.run("cores p/0.txt --epsilon 0.25 --publish --format csv", 0).0.contains("greatest core number,"));
    // Simulations and results that the owner keeps are free.
    folder.run("cores p/0.txt --epsilon 100", 0);
    folder.run("degrees calls.txt --epsilon 100", 0);
    assert_eq!(folder.run("ledger p/0.txt", 0).1, "spent 0.5 of 1\n");
    fs::copy(folder.0.path().join("p/0.txt"), folder.0.path().join("copy.txt")).expect("a copy");
    assert!(folder.run("degrees copy.txt --epsilon 1", 1).1.contains("copy.ledger does not exist"));
}

#[test]
fn no_output_replaces_an_input_a_part_or_a_ledger() {
    let folder = Folder::new();
    std::os::unix::fs::symlink("p/0.txt", folder.0.path().join("link.csv")).expect("a link");
    let files = ["calls.txt", "p/0.txt", "p/0.ledger/spent.jsonl"];
    let before = files.map(|file| folder.read(file));
    for (line, message) in [
        ("degrees calls.txt --output ./calls.txt", "it is the input"),
        ("degrees p/0.txt --output p/0.txt", "it is the input"),
        ("degrees calls.txt --output link.csv", "it is a worker's partition"),
        ("degrees p/0.txt --output p/0.ledger/spent.jsonl", "belongs to a ledger"),
        ("degrees p/0.txt --output p/0.ledger/releases/0", "belongs to a ledger"),
        ("degrees p/0.txt --output missing/x.csv", "its directory does not exist"),
        ("degrees p/0.txt --output x.parquet", "use .csv"),
        ("degrees p/0.txt --output /dev/stdout", "it is not a file"),
        ("simulate cores calls.txt --plot calls.txt", "it is the input"),
        ("simulate cores calls.txt --plot x.png", "use .svg"),
    ] {
        let (_, messages) = folder.run(&format!("{line} --epsilon 1"), 1);
        assert!(messages.contains(message), "{line}: {messages}");
    }
    assert_eq!(files.map(|file| folder.read(file)), before);
}

#[test]
fn an_output_replaces_only_an_earlier_result() {
    let folder = Folder::new();
    for content in [
        "from,to\nann,bo\n",
        "vertex,worker\nann,north\n",
        "vertex\nann\nbo\ncy\ndi\n",
        "vertex\nann\nzoe\n",
        "vertex,degree,note\nann,2,checked\n",
        "{\"vertex\":\"ann\",\"team\":\"red\"}\n",
        "<svg width=\"1\"></svg>\n",
    ] {
        folder.write("mine", content);
        for command in ["densest p/0.txt --output", "simulate cores calls.txt --plot"] {
            folder.refuses(&format!("{command} mine --epsilon 1"), "remove the file, or choose another name");
        }
        assert_eq!(folder.read("mine"), content);
    }
    assert_eq!(folder.spent("p/0.txt"), "0 of 1");

    folder.write("pendant.txt", "1 2\n1 3\n1 4\n2 3\n2 4\n3 4\n4 5\n");
    folder.write("teams.txt", "1 a\n2 a\n3 b\n4 b\n5 b\n");
    for name in ["r.csv", "r.tsv", "r.jsonl"] {
        for command in ["cores", "degrees", "densest", "katz", "histogram", "groups --groups teams.txt", "cores"] {
            folder.run(&format!("{command} pendant.txt --epsilon 1000 --output {name}"), 0);
        }
    }
    for _ in 0..2 {
        folder.run("simulate degrees calls.txt --epsilon 1 --plot r.svg", 0);
    }
}

#[test]
fn confidential_results_are_valid_files_that_only_their_owner_can_read() {
    let folder = Folder::new();
    for name in ["c.csv", "c.jsonl", "c.tsv"] {
        let path = folder.0.path().join(name);
        fs::write(&path, "").expect("a file");
        folder.run(&format!("cores calls.txt --epsilon 1000 --output {name}"), 0);
        assert_eq!(fs::metadata(path).expect("a file").permissions().mode() & 0o777, 0o600);
    }
    assert_eq!(folder.read("c.csv"), "vertex,core_number\nann,2\nbo,2\ncy,2\ndi,1\n");
    let first: Value = serde_json::from_str(folder.read("c.jsonl").lines().next().expect("a line")).expect("JSON");
    assert_eq!(first, json!({ "vertex": "ann", "core_number": 2 }));
    assert!(folder.read("c.tsv").starts_with("# not private"));
    folder.run("cores calls.txt --epsilon 1000 --publish --output c.tsv", 0);
    assert!(folder.read("c.tsv").starts_with("vertex\t"));
}

#[test]
fn an_edge_list_is_never_charged() {
    let folder = Folder::new();
    folder.write("p/0.csv", "ann,bo\n");
    let simulate = || assert!(folder.run("triangles p/0.csv --epsilon 1", 0).1.contains("no ledger is charged"));
    simulate();
    // A stored ledger need not say what it was made for.
    let header = folder.read("p/0.ledger/spent.jsonl");
    folder.write("p/0.ledger/spent.jsonl", "{\"format\":1,\"budget\":\"1\"}\n");
    simulate();
    folder.write("p/0.ledger/spent.jsonl", &header);
    folder.remove("p/0.txt");
    simulate();
    assert_eq!(folder.spent("p/0.txt"), "0 of 1");

    drop(Ledger::create(folder.0.path().join("calls.ledger"), "2".parse().expect("an epsilon")).expect("a ledger"));
    folder.refuses("degrees calls.txt --epsilon 0.5", "a run would publish who has an edge");
    assert_eq!(folder.spent("calls.txt"), "0 of 2");
    folder.refuses("degrees calls.txt --epsilon 1 --run r --worker w --workers 1", "--to calls.part --replace");
}

#[test]
fn a_part_is_replaced_only_by_its_own_party_and_with_its_ledger() {
    let folder = Folder::new();
    folder.write("people.csv", "name,worker\nann,north\nbo,north\ncy,south\ndi,south\n");
    let part = "part calls.txt --accept-doubts --vertices people.csv --worker north --to";
    folder.run(&format!("{part} north.txt --budget 2"), 0);
    folder.spend("north.ledger", "0.5");
    folder.write("north.csv", "ann,bo\n");
    folder.write("people.csv", "name,worker\nann,north\nbo,north\ncy,north\ndi,south\nal,south\n");
    let before = folder.read("north.txt");
    for (arguments, message) in [
        ("north.txt --budget 2", "add --replace"),
        ("north.csv --replace", "is not a partition; remove the file, or choose another name"),
        ("nroth.txt --replace", "no ledger to keep at nroth.ledger"),
        ("north.txt --replace --budget 3", "has a budget of 2, which cannot be changed"),
    ] {
        folder.refuses(&format!("{part} {arguments}"), message);
    }
    folder.refuses(
        "part calls.txt --vertices people.csv --own di --to north.txt --replace --accept-doubts",
        "another party's partition",
    );
    assert_eq!((folder.read("north.txt"), &*folder.read("north.csv")), (before, "ann,bo\n"));

    let (_, messages) = folder.run(&format!("{part} north.txt --replace"), 0);
    assert!(messages.contains("1 of the vertices belonged to another party"), "{messages}");
    folder.remove("north.txt");
    folder.refuses(&format!("{part} north.txt --budget 2"), "add --replace");
    folder.run(&format!("{part} north.txt --replace --budget 2"), 0);
    assert!(folder.read("north.txt").contains("\ncy ann bo di\n"));
    assert_eq!(folder.spent("north.txt"), "0.5 of 2");
}

#[test]
fn the_new_owner_of_a_vertex_inherits_the_greater_spending() {
    let folder = Folder::new();
    let split = |workers: &str, arguments: &str, code| {
        let people = ["ann", "bo", "cy", "di", "al"].iter().zip(workers.chars());
        let lines: Vec<_> = people.map(|(name, worker)| format!("{name},{worker}\n")).collect();
        folder.write("people.csv", &lines.concat());
        folder.run(&format!("split calls.txt --vertices people.csv --to {arguments}"), code).1
    };
    let spent =
        |workers: &str| workers.chars().map(|worker| folder.spent(&format!("q/{worker}.txt"))).collect::<Vec<_>>();
    split("abcc", "q --budget 3", 0);
    for (ledger, epsilon) in [("q/a.ledger", "1"), ("q/b.ledger", "0.5"), ("q/c.ledger", "2")] {
        folder.spend(ledger, epsilon);
    }
    assert!(split("abccb", "q", 1).contains("add --replace"));
    assert!(split("abccb", "typo --replace", 1).contains("no ledger to keep at typo"));
    let in_use = Ledger::open(folder.0.path().join("q/c.ledger")).expect("a ledger");
    assert!(split("abccb", "q --replace", 1).contains("in use"));
    drop(in_use);

    // A new vertex changes the numbers of all others, but moves none.
    split("abccb", "q --replace", 0);
    assert_eq!(spent("abc"), ["1 of 3", "0.5 of 3", "2 of 3"]);
    for _ in 0..2 {
        split("bbdca", "q --replace", 0);
        assert_eq!(spent("abcd"), ["1 of 3", "1 of 3", "2 of 3", "2 of 3"]);
    }
    split("bbbca", "q --replace", 0);
    assert_eq!(spent("abcd"), ["1 of 3", "2 of 3", "2 of 3", "2 of 3"]);
    assert!(!folder.0.path().join("q/d.txt").exists());
    // Without its partition, any worker may have had the vertex.
    folder.remove("q/c.txt");
    split("bbbaa", "q --replace", 0);
    assert_eq!(spent("a"), ["2 of 3"]);
}

#[test]
fn contacts_that_are_not_declared_are_counted_and_can_be_left_out() {
    let folder = Folder::new();
    folder.write("people.txt", "ann\nbo\n");
    for (command, part) in [("part --own ann --to mine.txt", "mine.txt"), ("split --workers 2 --to q", "q/0.txt")] {
        let line = format!("{command} calls.txt --vertices people.txt");
        folder.refuses(&line, "2 of the contacts are not among the declared vertices, such as \"cy\"");
        assert!(folder.run(&format!("{line} --skip-undeclared"), 0).1.contains("warning: 2 of the contacts"));
        assert!(folder.read(part).ends_with(": ann bo\nann bo\n"));
    }
}

#[test]
fn a_folder_has_one_ledger_for_each_vertex() {
    let folder = Folder::new();
    folder.write("people.csv", "name,worker\nann,north\nbo,north\ncy,south\ndi,south\n");
    folder
        .refuses("split calls.txt --vertices people.csv --to p", "0.ledger is the ledger of some of the same vertices");
    assert!(!folder.0.path().join("p/north.ledger").exists());

    folder.write("mine.csv", "bo,cy\n");
    let part = |worker: &str, to: &str| format!("part mine.csv --vertices people.csv --worker {worker} --to {to}.txt");
    for harmless in [part("south", "south"), part("south", "south"), part("north", "north"), part("south", "q/south")] {
        folder.run(&harmless, 0);
    }
    folder.refuses(&part("south", "south-june"), "south.ledger is the ledger of some of the same vertices");
    folder.write("copy.txt", &folder.read("south.txt"));
    folder.refuses("ledger copy.txt --create 1", "south.ledger is the ledger of some of the same vertices");
    folder.spend("south.ledger", "0.5");
    folder.remove("south.txt");
    folder.refuses(&part("south", "south-july"), "a partition that is no longer there");
}

#[test]
fn vertices_that_were_taken_from_the_edges_get_no_budget() {
    let folder = Folder::new();
    for line in [
        "split calls.txt --workers 1 --to q",
        "split calls.txt --workers 1 --to p --replace",
        "ledger calls.txt --create 1",
    ] {
        folder.refuses(line, "every result would show who has an edge");
    }
    assert!(!folder.0.path().join("q").exists());
}

#[test]
fn doubted_edges_get_a_budget_only_if_their_owner_insists() {
    let folder = Folder::new();
    folder.write("pairs.csv", "from,to,weight\nann,bo,1\nann,cy,0\n");
    for (line, doubt) in [
        ("split pairs.csv --workers 1 --to a", "a weight of 0"),
        ("part pairs.csv --own ann --to b/ann.txt", "a weight of 0"),
        ("part calls.txt --own di --to c/di.txt", "check --worker or --own"),
    ] {
        let line = format!("{line} --vertices all.txt");
        let files = || fs::read_dir(&folder.0).expect("a folder").count();
        let before = files();
        folder.refuses(&line, doubt);
        assert_eq!(files(), before, "{line}");
        assert!(folder.run(&format!("{line} --accept-doubts"), 0).1.contains(doubt), "{line}");
    }
    assert!(folder.run("degrees pairs.csv --epsilon 1", 0).1.contains("warning: rows with a weight of 0"));
}

#[test]
fn declaring_unusual_names_settles_the_doubts_about_them() {
    let folder = Folder::new();
    folder.write("odd.csv", "from,to\nAnn,ann\nJ.,Mallon J. J.\nNA,ann\n");
    folder.write("odd-names.csv", "name\nAnn\nann\nJ.\n\"Mallon J. J.\"\nNA\nAnn;ann\n");
    let split = "split odd.csv --vertices odd-names.csv --workers 1 --to";
    assert!(!folder.run(&format!("{split} a"), 0).1.contains("warning"));
    folder.write("odd.csv", &(folder.read("odd.csv") + "J.,Ann;ann\n"));
    folder.refuses(&format!("{split} b"), "looks like a list");

    folder.write("ratings.csv", "user_id,item_id\n1,2\n2,3\n");
    folder.write("numbers.txt", "1\n2\n3\n");
    let split = "split ratings.csv --vertices numbers.txt --workers 1 --to c";
    folder.refuses(split, "two kinds of thing");
    folder.run(&format!("{split} --columns 1,2"), 0);
}

#[test]
fn names_from_other_parties_stay_text() {
    let folder = Folder::new();
    for (number, name) in ["=1+1", "@ann", "+1-555-0100", "-1+1"].into_iter().enumerate() {
        folder.write("people.csv", &format!("name\nann\nbo\ncy\ndi\n{name}\n"));
        folder.run(&format!("split calls.txt --vertices people.csv --workers 1 --to {number}"), 0);
        for file in ["d.csv", "d.tsv", "d.txt"] {
            folder.refuses(&format!("degrees {number}/0.txt --epsilon 0.5 --output {file}"), "use .jsonl");
        }
        assert_eq!(folder.spent(&format!("{number}/0.txt")), "0 of 1");
        folder.run(&format!("degrees {number}/0.txt --epsilon 0.5 --output d.jsonl"), 0);
        assert!(folder.read("d.jsonl").contains(&format!("\"{name}\"")));
        folder.run(&format!("histogram {number}/0.txt --epsilon 0.5 --output h.csv"), 0);
    }
    folder.write("teams.csv", "name,group\nann,=A1\nbo,=A1\ncy,red\ndi,red\n");
    folder.refuses("groups p/0.txt --groups teams.csv --epsilon 1 --output g.csv", "use .jsonl");
    assert_eq!(folder.spent("p/0.txt"), "0 of 1");

    folder.write("odd.csv", "from,to\n-1,a\u{202e}b\n");
    let (table, _) = folder.run("katz odd.csv --epsilon 1 --output k.csv", 0);
    assert!(table.contains(r"a\u{202e}b") && folder.read("k.csv").contains("\n-1,"), "{table}");
}

#[test]
fn replacing_parts_shows_what_each_ledger_has_spent() {
    let folder = Folder::new();
    folder.run("split calls.txt --vertices all.txt --workers 2 --to q", 0);
    folder.spend("q/1.ledger", "0.5");
    let (_, messages) = folder.run("split calls.txt --vertices all.txt --workers 2 --to q --replace", 0);
    assert!(messages.contains("q/0.ledger has spent 0 of 1\nq/1.ledger has spent 0.5 of 1\n"), "{messages}");
}
