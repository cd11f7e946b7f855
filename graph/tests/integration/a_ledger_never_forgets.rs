//! Ledgers over crashes, second processes and damage.

use std::{collections::BTreeSet, fs, io::Write as _, os::unix::fs::PermissionsExt as _, path::Path};

use silhouette_graph::{
    AlgorithmError, Computation, EdgeList, Epsilon, ExchangeError, Ledger, LedgerError, Local, Partition,
    PartitionError, Plan, Private, Sensitivity,
    algorithms::{core_numbers, degrees, published_core_numbers},
};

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

fn declared(edges: &[u8]) -> Partition {
    let edges = EdgeList::parse(edges).expect("a graph");
    Partition::of_party(&edges, edges.vertex_set(), edges.vertices()).expect("a partition")
}

#[tokio::test]
async fn a_stored_partition_without_declared_vertices_only_finishes_its_runs() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut ledger = Ledger::create(folder.path().join("0.ledger"), epsilon("2")).expect("a ledger");
    let first = degrees(&Local::alone("old"), &declared(b"1 2\n"), &mut ledger, epsilon("1")).await.expect("it runs");
    let stored = &Partition::whole(&EdgeList::parse(b"1 2\n").expect("a graph")).split(1)[0];
    assert_eq!(degrees(&Local::alone("old"), stored, &mut ledger, epsilon("1")).await.expect("it is repeated"), first);
    for run in ["old", "new"] {
        let refused = core_numbers(&Local::alone(run), stored, &mut ledger, epsilon("1"), 2).await;
        assert!(matches!(refused, Err(AlgorithmError::Exchange(ExchangeError::VerticesNotDeclared))), "{refused:?}");
    }
    assert_eq!(ledger.spent(), epsilon("1"));
}

#[test]
fn splitting_again_overwrites_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let graph = declared(b"1 2\n2 3\n3 1\n3 4\n9 9\n");
    let save =
        |workers| Partition::save_all(&graph.numbered_parts(workers), &folder.path().join("parts"), epsilon("1"));
    let parts = save(2).expect("it is split");
    for (path, part) in parts.iter().zip(graph.split(2)) {
        assert_eq!(Partition::open(path).expect("a partition"), part);
        let mode = |path: &Path| fs::metadata(path).expect("it is there").permissions().mode() & 0o777;
        assert_eq!((mode(path), mode(&Partition::ledger_of(path))), (0o600, 0o700));
    }
    let mut ledger = Ledger::open(Partition::ledger_of(&parts[1])).expect("a ledger");
    release(&mut ledger, "r1", "0.4").expect("it is in the budget");
    drop(ledger);
    // Not even if the partitions are gone.
    for path in &parts {
        fs::remove_file(path).expect("it was there");
    }
    let refused = save(3);
    assert!(matches!(refused, Err(PartitionError::Exists(_))), "{refused:?}");
    let ledger = Ledger::open(Partition::ledger_of(&parts[1])).expect("a ledger");
    assert_eq!(ledger.spent(), epsilon("0.4"));
}

#[test]
fn a_ledger_that_was_replaced_is_not_charged() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("0.ledger");
    let mut old = Ledger::create(&path, epsilon("1")).expect("a ledger");
    fs::remove_dir_all(&path).expect("it was there");
    drop(Ledger::create(&path, epsilon("1")).expect("a ledger"));
    assert!(matches!(release(&mut old, "r1", "0.4"), Err(LedgerError::Replaced(_))));
}

#[test]
fn saving_a_part_again_keeps_its_ledger() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("mine.txt");
    let part = |neighbour| Partition::new([1, 2, 3], [(1, vec![neighbour])]).expect("a partition");
    part(2).save(&path, epsilon("1")).expect("it is saved");
    let mut ledger = Ledger::open(Partition::ledger_of(&path)).expect("a ledger");
    release(&mut ledger, "r1", "0.4").expect("it is in the budget");
    part(2).save(&path, epsilon("1")).expect("nothing changes");
    assert!(matches!(part(3).save(&path, epsilon("1")), Err(PartitionError::Exists(_))));
    assert!(matches!(part(2).save(&path, epsilon("2")), Err(PartitionError::Exists(_))));
    assert_eq!(Ledger::read(Partition::ledger_of(&path)).expect("a ledger").1, ledger.entries());
}

#[tokio::test]
async fn a_run_in_memory_belongs_to_one_graph() {
    let graph = |edges: &[u8]| Partition::whole(&EdgeList::parse(edges).expect("a graph"));
    let (path, triangle) = (graph(b"1 2\n2 3\n"), graph(b"1 2\n2 3\n3 1\n"));
    let (run, mut first, mut second) =
        (Local::alone("r"), Ledger::in_memory(epsilon("2")), Ledger::in_memory(epsilon("2")));
    let published = degrees(&run, &path, &mut first, epsilon("1")).await.expect("it runs");
    let refused = degrees(&run, &triangle, &mut second, epsilon("1")).await;
    assert!(matches!(refused, Err(AlgorithmError::Exchange(ExchangeError::RunReused(_)))), "{refused:?}");
    let refused = degrees(&Local::alone("r"), &triangle, &mut first, epsilon("1")).await;
    assert!(matches!(refused, Err(AlgorithmError::Ledger(LedgerError::PartChanged(_)))), "{refused:?}");
    core_numbers(&run, &path, &mut first, epsilon("1"), 2).await.expect("algorithms share a run");
    assert_eq!(degrees(&run, &path, &mut first, epsilon("1")).await.expect("it is repeated"), published);
    assert_eq!((first.spent(), second.spent()), (epsilon("2"), Epsilon::ZERO));
}

/// The digests in a ledger's entries.
fn digests(ledger: &Path) -> Vec<String> {
    let text = fs::read_to_string(ledger.join("spent.jsonl")).expect("the file is there");
    text.split(['"', ':']).filter(|word| word.len() == 64).map(str::to_owned).collect()
}

#[tokio::test]
async fn a_guess_of_the_edges_cannot_be_tested_against_a_ledger() {
    let folder = tempfile::tempdir().expect("a folder");
    let graph = declared(b"1 2\n2 3\n");
    let (real, copy) = (folder.path().join("real.ledger"), folder.path().join("copy.ledger"));
    drop(Ledger::create(&real, epsilon("2")).expect("a ledger"));
    // An auditor has all files of the ledger, and guesses right.
    fs::create_dir_all(copy.join("releases")).expect("a folder");
    for file in fs::read_dir(&real).expect("a folder").flatten().filter(|file| file.path().is_file()) {
        fs::copy(file.path(), copy.join(file.file_name())).expect("a copy");
    }
    for (path, run) in [(&real, "r1"), (&real, "r2"), (&copy, "r1")] {
        let mut ledger = Ledger::open(path).expect("a ledger");
        degrees(&Local::alone(run), &graph, &mut ledger, epsilon("1")).await.expect("it runs");
    }
    let different: BTreeSet<_> = digests(&real).into_iter().chain(digests(&copy)).collect();
    assert_eq!(different.len(), 6, "each of three entries has two digests of its own");
}

#[tokio::test]
async fn a_run_notices_a_changed_part_and_continues_without_the_key() {
    let folder = tempfile::tempdir().expect("a folder");
    let (path, key) = (folder.path().join("0.ledger"), folder.path().join("0.ledger.key"));
    drop(Ledger::create(&path, epsilon("1")).expect("a ledger"));
    assert_eq!(fs::metadata(&key).expect("a key").permissions().mode() & 0o777, 0o600);
    let run = async |edges: &[u8]| {
        let graph = declared(edges);
        degrees(&Local::alone("r"), &graph, &mut Ledger::open(&path).expect("a ledger"), epsilon("1")).await
    };
    let first = run(b"1 2\n2 3\n").await.expect("it runs");
    assert!(matches!(run(b"1 2\n1 3\n").await, Err(AlgorithmError::Ledger(LedgerError::PartChanged(_)))));
    fs::remove_file(&key).expect("it was there");
    assert_eq!(run(b"1 2\n2 3\n").await.expect("it is repeated"), first);
}

#[tokio::test]
async fn both_kinds_of_core_numbers_are_paid_once_in_a_run() {
    let graph = Partition::whole(&EdgeList::parse(b"1 2\n2 3\n3 1\n").expect("a graph"));
    // Each call publishes core numbers or keeps them, with this epsilon and so many releases.
    for (calls, spent) in [
        ([(false, "1", 2), (true, "1", 2), (false, "1", 2)], "1"),
        ([(true, "1", 2), (false, "1", 2), (true, "1", 2)], "1"),
        ([(false, "1", 2), (true, "2", 2), (false, "1", 2)], "3"),
        ([(true, "1", 2), (false, "1", 3), (true, "1", 2)], "1.999999"),
    ] {
        let (run, mut ledger) = (Local::alone("r"), Ledger::in_memory(epsilon("9")));
        for (publishes, cost, releases) in calls {
            let cores = if publishes {
                published_core_numbers(&run, &graph, &mut ledger, epsilon(cost)).await
            } else {
                core_numbers(&run, &graph, &mut ledger, epsilon(cost), releases).await
            };
            cores.expect("it runs");
        }
        assert_eq!(ledger.spent(), epsilon(spent), "{calls:?}");
    }
}

#[tokio::test]
async fn totals_that_do_not_fit_the_plan_cost_nothing() {
    let graph = Partition::new([1, 2], [(1, vec![2]), (2, vec![1])]).expect("a graph");
    let (run, mut ledger) = (Local::alone("r"), Ledger::in_memory(epsilon("2")));
    let plan = Plan::new("own", epsilon("2")).release("each", epsilon("1")).totals("sums", epsilon("1"), 3);
    let mut computation = Computation::begin(&run, &graph, &mut ledger, &plan).await.expect("it can pay");
    for round in ["each", "sums"] {
        let refused = computation.add_up(round, vec![1, 1], 1).await.expect_err(round);
        assert!(refused.to_string().contains("this number of totals"), "{refused}");
    }
    assert_eq!(ledger.entries(), []);
}
