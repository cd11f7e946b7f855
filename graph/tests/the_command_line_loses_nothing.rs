//! `silhouette-graph` without a cluster: what it says about its input, what it charges, and which files it writes.

#![cfg(feature = "cli")]

use std::{fs, os::unix::fs::PermissionsExt as _, process::Command};

use serde_json::{Value, json};
use tempfile::TempDir;

/// A folder with `calls.txt`, and with that graph as the single part `p/0.txt`, whose budget is 1.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().expect("a folder"));
        let calls = "time node1 node2\n100 ann bo\n101 bo cy\n102 cy ann\n103 cy di\n";
        fs::write(folder.0.path().join("calls.txt"), calls).expect("a file");
        let (_, messages) = folder.run("split calls.txt --workers 1 --to p", 0);
        assert!(messages.contains("4 vertices in 1 part,") && messages.contains("--vertices"), "{messages}");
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
}

#[test]
fn a_command_says_what_it_has_read() {
    for command in ["degrees calls.txt --epsilon 1", "simulate cores calls.txt --epsilon 1"] {
        let (_, messages) = Folder::new().run(command, 0);
        assert!(messages.starts_with("read 4 vertices and 4 edges from columns node1 and node2\n"), "{messages}");
    }
}

#[test]
fn publishing_from_a_part_charges_its_ledger_without_a_cluster_too() {
    let folder = Folder::new();
    assert!(folder.run("cores p/0.txt --epsilon 100 --publish --output x.tsv", 1).1.contains("only 1 of the ledger"));
    assert!(!folder.0.path().join("x.tsv").exists());
    let (results, messages) = folder.run("cores p/0.txt --epsilon 0.25 --publish --local 2", 0);
    assert!(messages.contains("taken from the edges") && !messages.contains("4 edges"), "{messages}");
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
        ("degrees calls.txt --output link.csv", "it is a worker's part"),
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
fn confidential_results_are_valid_files_that_only_their_owner_can_read() {
    let folder = Folder::new();
    for name in ["c.csv", "c.jsonl", "c.tsv"] {
        let path = folder.0.path().join(name);
        fs::write(&path, "what everybody could read").expect("a file");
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
