//! Ledgers over crashes, second processes and damage.

use std::{fs, io::Write as _, os::unix::fs::PermissionsExt as _, path::Path};

use silhouette_graph::{EdgeList, Epsilon, Ledger, LedgerError, Partition, PartitionError, Private, Sensitivity};

fn epsilon(text: &str) -> Epsilon {
    text.parse().expect("an epsilon")
}

fn release(ledger: &mut Ledger, run: &str, part: &str) -> Result<Private, LedgerError> {
    ledger.release(run, "degrees", vec![1_000; 50], &Sensitivity::ONE, epsilon(part))
}

fn append(path: &Path, text: &str) {
    let mut file = fs::File::options().append(true).open(path).expect("the file is there");
    file.write_all(text.as_bytes()).expect("it can be written");
}

#[test]
fn a_restarted_worker_gets_the_same_release_and_is_charged_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("0.ledger");
    let mut ledger = Ledger::create(&path, epsilon("1")).expect("a ledger");
    let first = release(&mut ledger, "r1", "0.4").expect("it is in the budget");
    assert!(matches!(Ledger::open(&path), Err(LedgerError::InUse(_))), "two processes could overspend together");
    drop(ledger);

    let mut ledger = Ledger::open(&path).expect("a ledger");
    assert_eq!(release(&mut ledger, "r1", "0.4").expect("it is stored"), first);
    assert_eq!((ledger.spent(), ledger.entries().len()), (epsilon("0.4"), 1));
    // A different release under the same name is refused.
    assert!(matches!(release(&mut ledger, "r1", "0.5"), Err(LedgerError::Differs { .. })));
    assert_ne!(release(&mut ledger, "r2", "0.4").expect("it is in the budget"), first);
    assert!(matches!(release(&mut ledger, "r3", "0.4"), Err(LedgerError::Overspent { .. })));
    assert_eq!(ledger.spent(), epsilon("0.8"));
}

#[test]
fn a_release_that_was_not_charged_is_drawn_again() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("0.ledger");
    let mut ledger = Ledger::create(&path, epsilon("1")).expect("a ledger");
    release(&mut ledger, "r1", "0.4").expect("it is in the budget");
    drop(ledger);
    // A crash left a release without its line, or with a part of it.
    fs::write(path.join("releases/1"), [0; 8]).expect("it can be written");
    append(&path.join("spent.jsonl"), "{\"run\":\"r2\",\"rou");
    let mut ledger = Ledger::open(&path).expect("a ledger");
    assert_eq!(ledger.spent(), epsilon("0.4"));
    let second = release(&mut ledger, "r2", "0.4").expect("it is in the budget");
    drop(ledger);
    let mut ledger = Ledger::open(&path).expect("a ledger");
    assert_eq!(release(&mut ledger, "r2", "0.4").expect("it is stored"), second);
}

#[test]
fn a_damaged_ledger_is_refused_with_the_line_number() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("0.ledger");
    drop(Ledger::create(&path, epsilon("1")).expect("a ledger"));
    append(&path.join("spent.jsonl"), "nonsense\n");
    assert!(matches!(Ledger::open(&path), Err(LedgerError::Damaged { line: 2, .. })));
    fs::write(path.join("spent.jsonl"), "").expect("it can be written");
    assert!(matches!(Ledger::open(&path), Err(LedgerError::Damaged { line: 1, .. })));
}

#[test]
fn splitting_again_overwrites_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let graph = Partition::whole(&EdgeList::parse(b"1 2\n2 3\n3 1\n3 4\n9 9\n").expect("a graph"));
    let parts = graph.split_to(2, folder.path().join("parts"), epsilon("1")).expect("it is split");
    for (path, part) in parts.iter().zip(graph.split(2)) {
        assert_eq!(Partition::open(path).expect("a part"), part);
        let mode = |path: &Path| fs::metadata(path).expect("it is there").permissions().mode() & 0o777;
        assert_eq!((mode(path), mode(&Partition::ledger_of(path))), (0o600, 0o700));
    }
    let mut ledger = Ledger::open(Partition::ledger_of(&parts[1])).expect("a ledger");
    release(&mut ledger, "r1", "0.4").expect("it is in the budget");
    drop(ledger);
    // Not even if the parts are gone.
    for path in &parts {
        fs::remove_file(path).expect("it was there");
    }
    let refused = graph.split_to(3, folder.path().join("parts"), epsilon("1"));
    assert!(matches!(refused, Err(PartitionError::Exists(_))), "{refused:?}");
    let ledger = Ledger::open(Partition::ledger_of(&parts[1])).expect("a ledger");
    assert_eq!(ledger.spent(), epsilon("0.4"));
}
