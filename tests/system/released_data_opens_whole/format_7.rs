//! The data of 0.7: manifests with the sizes of allowlists, and graph runs that denoise.

use std::fs;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_graph::Ledger;
use silhouette_harness::{needs, rounds::Pairs};

use super::{
    NAMED_WORKERS, Opened, UNPACKER,
    format_6::{gives_the_verdicts, publish},
};

const ARCHIVE: &str = "format-7.tar.xz";

/// The rounds of both graph runs, in the order of the ledgers' releases.
const RELEASES: [&str; 6] =
    ["done/degrees", "done/h-indices-1", "done/h-indices-2", "half/degrees", "half/h-indices-1", "half/h-indices-2"];

/// Publishes the list `unsigned` with only the first lines of one file, and returns the exit code and messages.
async fn publish_with_cut(opened: &Opened, file: &str, lines: usize) -> Result<(i32, String)> {
    const SOURCES: &str =
        "--from feeds/ads.txt --from feeds/malware.txt --allow feeds/allowed.txt --allow feeds/own-allowed.txt";
    let path = opened.files.join("feeds").join(file);
    let whole = fs::read_to_string(&path)?;
    fs::write(&path, whole.split_inclusive('\n').take(lines).collect::<String>())?;
    let outcome = publish(opened, &format!("unsigned --keys domain {SOURCES}")).await?;
    fs::write(&path, whole)?;
    Ok((outcome.code, outcome.stderr))
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_open_with_the_sizes_of_their_sources_and_allowlists() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive(ARCHIVE).await?;
    // This includes the fingerprints that were raised to ten bytes, and the signature's end.
    opened.has_the_listed_rounds().await?;
    gives_the_verdicts(&opened, 2).await?;

    for source in ["ads.txt", "malware.txt"] {
        let (code, messages) = publish_with_cut(&opened, source, 40).await?;
        ensure!(code == 1 && messages.contains(&format!("{source} has 40 entries")), "{messages}");
    }
    let (code, messages) = publish_with_cut(&opened, "allowed.txt", 20).await?;
    ensure!(code == 0 && messages.contains("allowlist 1 has shrunk from about 300 entries to 20"), "{messages}");

    assert_eq!(opened.cluster.client()?.series("unsigned").rollback().await?.restored.id, "unsigned/1");
    gives_the_verdicts(&opened, 2).await?;
    opened.passed().await
}

/// The pairs that the workers drew for their releases of this number. A packed value takes one byte at this epsilon.
fn drawn(opened: &Opened, number: usize) -> Result<Pairs> {
    let block = |(worker, name)| {
        let values = fs::read(opened.files.join(format!("parts/{name}.ledger/releases/{number}")))?;
        Ok((format!("block-{worker}-0").into_bytes(), values.into_iter().step_by(size_of::<i64>()).collect()))
    };
    NAMED_WORKERS.into_iter().enumerate().map(block).collect()
}

/// Checks how many charges each worker's ledger has.
pub(super) fn has_charges(opened: &Opened, counts: [usize; 2]) -> Result<()> {
    for (name, count) in NAMED_WORKERS.into_iter().zip(counts) {
        let (budget, charges) = Ledger::read(opened.files.join(format!("parts/{name}.ledger")))?;
        assert_eq!((budget, charges.len()), ("20".parse()?, count), "worker {name}");
    }
    Ok(())
}

async fn continue_run(opened: &Opened, run: &str) -> Result<Vec<String>> {
    let work = async |name: &str| {
        let join = format!("--run {run} --worker {name} --workers north,south");
        opened.work(&format!("parts/{name}.txt {join} --epsilon 4 --releases 3 --packed"), &format!("{name}.csv")).await
    };
    try_join_all(NAMED_WORKERS.map(work)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn graph_runs_that_denoise_open_and_continue() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive(ARCHIVE).await?;
    // Without denoising, the result of south would differ.
    for (name, results) in NAMED_WORKERS.into_iter().zip(continue_run(&opened, "done").await?) {
        assert_eq!(results, fs::read_to_string(opened.files.join(format!("parts/done-{name}.csv")))?);
    }
    has_charges(&opened, [5, 4])?;

    // South was killed after writing its fifth release, but before it recorded the charge. It may draw that one again.
    let mut before = (0..5).map(|number| drawn(&opened, number)).collect::<Result<Vec<_>>>()?;
    before[4].truncate(1);
    for results in continue_run(&opened, "half").await? {
        assert_eq!(results.lines().count(), 1 + 12, "{results}");
    }
    has_charges(&opened, [6, 6])?;
    for (number, id) in RELEASES.into_iter().enumerate() {
        let after = drawn(&opened, number)?;
        ensure!(before.get(number).is_none_or(|charged| after.starts_with(charged)), "{id} was drawn again");
        opened.has_values(id, &after).await?;
    }
    opened.passed().await
}
