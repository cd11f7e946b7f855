//! The checker of histories finds the two kinds of wrong answers that nodes of 0.3 give. So it can fail.

use anyhow::{Result, bail};
use silhouette_harness::{binaries::Version, cluster::Cluster, configuration::Configuration, needs, needs::Need};
use silhouette_tests::system::histories::{Episode, Event, History};

/// Most schedules show the fault, so that this many without it mean that the checker is blind.
const SEEDS: u64 = 30;

/// Repeats an episode until the checker rejects a history, of which it sees only the changes and the `judged` answers.
async fn finds_a_violation(episode: Episode, judged: impl Fn(&Event) -> bool) -> Result<()> {
    needs!(Need::Linux, Need::Program("cc"));
    for seed in 1..=SEEDS {
        let mut cluster = Cluster::with_links_and_syncs(Version::V0_3, 3, Configuration::quick_elections()).await?;
        let mut history = History::record(&mut cluster, &[episode; 2], seed).await?;
        cluster.passed();
        history.events.retain(|event| event.is_change() || judged(event));
        if let Some(violation) = history.violation() {
            println!("schedule {seed}: {violation}");
            return Ok(());
        }
    }
    bail!("{SEEDS} histories are linearizable")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.3"]
async fn a_replaced_leader_of_0_3_refuses_writes_from_its_outdated_state() -> Result<()> {
    finds_a_violation(Episode::ReplacedLeader, |event| !event.request.is_read()).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make soak PARTS=released-0.3"]
async fn a_read_at_0_3_is_stale_after_a_late_confirmation() -> Result<()> {
    finds_a_violation(Episode::LateConfirmation, |event| event.request.is_read()).await
}
