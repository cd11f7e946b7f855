//! A repeated publication succeeds only if it has the same pairs, also after the nodes have destroyed them.

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_client::{OnConflict, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    keys::keys_in,
    rounds::{Pairs, live_members, messages},
    waiting::eventually,
    wire::{chunk, commit, header, refused},
};
use silhouette_proto::{
    content_digest, pair_digest,
    v1::{self, publish_values_response::Event},
};
use silhouette_tests::system::{
    recovery::{lose_other_disks, recover},
    search::Needles,
};

/// The workers of the first run, and how each has published. The last one has no pairs.
const WORKERS: [(&str, Way); 4] =
    [("ann", Way::Library), ("bob", Way::Batch), ("cat", Way::ReusedUpload), ("nobody", Way::Library)];

#[derive(Debug, Clone, Copy)]
enum Way {
    Library,
    CommandLine,
    Batch,
    /// A stream with a new upload id, and a chunk for each pair.
    Stream,
    /// A stream that always has the same upload id.
    ReusedUpload,
}

impl Way {
    const ALL: [Self; 5] = [Self::Library, Self::CommandLine, Self::Batch, Self::Stream, Self::ReusedUpload];

    /// Returns the refusal's reason and message, if there is one. Fails if a success comes with a warning or unchecked.
    async fn publish(self, cluster: &Cluster, run: &Run, worker: &str, pairs: &Pairs) -> Result<Option<String>> {
        let (round_uid, all) = (run.uid.to_string(), messages(pairs));
        let mut wire = cluster.node(cluster.leader().await?).wire()?;
        let unchecked = match self {
            Self::Library => {
                let client = cluster.client()?;
                return match client.publish(run.uid, worker, pairs.clone()).await {
                    Ok(_) if client.take_warnings().is_empty() => Ok(None),
                    Ok(_) => bail!("there is a warning"),
                    Err(error) => Ok(Some(format!("{}: {error}", error.reason()))),
                };
            }
            Self::CommandLine => {
                let lines = pairs.iter().flat_map(|(key, value)| [key, &b"\t"[..], value, b"\n"].concat());
                let count = format!("--pairs={}", pairs.len());
                let arguments = ["-q", "round", "publish", run.id, "--worker", worker, "--from", "-", &count];
                let outcome =
                    cluster.control().run_with_input(&arguments, &String::from_utf8(lines.collect())?).await?;
                ensure!(outcome.code <= 1 && !outcome.stderr.contains("warning"), "{outcome:?}");
                return Ok((outcome.code == 1).then_some(outcome.stderr));
            }
            Self::Batch => {
                let request =
                    v1::PublishBatchRequest { round_uid, worker: worker.into(), pairs: all, ..Default::default() };
                wire.rounds.publish_batch(request).await.map(|response| response.into_inner().unchecked)
            }
            Self::Stream | Self::ReusedUpload => {
                let (upload, size) = if matches!(self, Self::Stream) { (fastrand::u128(..), 1) } else { (1, 2) };
                let mut parts = vec![header(&round_uid, worker, upload.to_le_bytes())];
                parts.extend((0..).zip(all.chunks(size)).map(|(sequence, pairs)| chunk(sequence, pairs.to_vec())));
                parts.push(commit(parts.len() as u64 - 1, &all));
                let is_checked = |last| matches!(last, Some(Event::Published(v1::Published { unchecked: false, .. })));
                wire.stream(parts).await.map(|mut events| !is_checked(events.pop()))
            }
        };
        if let Ok(unchecked) = unchecked {
            ensure!(!unchecked, "the answer is unchecked");
            return Ok(None);
        }
        let refusal = refused(unchecked)?;
        Ok(Some(format!("{}: {}", refusal.reason, refusal.message)))
    }
}

fn pairs_of(worker: &str) -> Pairs {
    let numbers = (0..3).filter(|_| worker != "nobody");
    numbers.map(|number| (format!("{worker}-{number}").into(), format!("value-{number}").into())).collect()
}

/// A round to which all of [`WORKERS`] have published.
struct Run {
    id: &'static str,
    uid: RoundUid,
}

fn spec() -> RoundSpec {
    // One worker more, so that the round stays open until it is sealed.
    RoundSpec::for_workers(WORKERS.len() as u32 + 1)
}

impl Run {
    async fn first(cluster: &Cluster, id: &'static str, spec: &RoundSpec) -> Result<Self> {
        let run = Self { id, uid: cluster.client()?.start_round(id, spec).await?.uid };
        for (worker, way) in WORKERS {
            assert_eq!(way.publish(cluster, &run, worker, &pairs_of(worker)).await?, None);
        }
        Ok(run)
    }

    /// Seals the round, and waits until the nodes have destroyed its pairs.
    async fn finish(&self, cluster: &Cluster) -> Result<()> {
        cluster.client()?.seal_round(self.uid).await?;
        cluster.node(0).wire()?.destroyed_by(&self.uid.to_string(), &live_members(cluster).await?).await
    }

    /// Checks that each worker can repeat its own pairs in these ways, and no others.
    async fn accepts_only_the_same_pairs(&self, cluster: &Cluster, ways: &[Way]) -> Result<()> {
        for (worker, _) in WORKERS {
            let own = pairs_of(worker);
            let mut others = vec![pairs_of(if worker == "ann" { "bob" } else { "ann" })];
            if let Some(((key, _), rest)) = own.split_first() {
                others.extend([[&[(key.clone(), b"other".to_vec())], rest].concat(), rest.to_vec(), Vec::new()]);
            }
            for way in ways {
                let case = || format!("{worker} in round {}, by {way:?}", self.id);
                let publish = async |pairs| way.publish(cluster, self, worker, pairs).await.with_context(case);
                let reversed = own.iter().rev().cloned().collect();
                assert_eq!(publish(&reversed).await?, None, "{}", case());
                for other in &others {
                    let refusal = publish(other).await?.with_context(|| format!("{}: {other:?} passed", case()))?;
                    let is_advised = refusal.contains("PUBLICATION_DIFFERS") && refusal.contains("new names");
                    ensure!(is_advised, "{}: {refusal}", case());
                }
            }
        }
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_same_pairs_pass_in_every_client_and_every_kind_of_round() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    for (id, spec) in [
        ("default", spec()),
        ("plain", spec().plain()),
        ("shared", spec().on_conflict(OnConflict::Last)),
        ("closed", spec().max_pairs(100).forbid_downloads()),
    ] {
        let run = Run::first(&cluster, id, &spec).await?;
        run.accepts_only_the_same_pairs(&cluster, &Way::ALL).await.context("while the round is open")?;
        run.finish(&cluster).await?;
        run.accepts_only_the_same_pairs(&cluster, &Way::ALL).await.context("once the pairs are destroyed")?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn receipts_outlast_failover_restarts_snapshots_and_recovery() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let runs = [Run::first(&cluster, "default", &spec()).await?, Run::first(&cluster, "plain", &spec().plain()).await?];
    for run in &runs {
        run.finish(&cluster).await?;
    }
    let check = async |cluster: &Cluster, moment: &'static str| {
        cluster.settled().await?;
        for run in &runs {
            run.accepts_only_the_same_pairs(cluster, &[Way::Library, Way::Batch]).await.context(moment)?;
        }
        anyhow::Ok(())
    };

    let leader = cluster.leader().await?;
    cluster.node_mut(leader).kill()?;
    cluster.leader().await?;
    check(&cluster, "after a failover").await?;
    cluster.restart_all().await?;
    check(&cluster, "after a restart of all").await?;

    let new = cluster.follower().await?;
    cluster.replace(new).await?;
    ensure!(cluster.node(new).metric("silhouette_raft_snapshots_installed_total").await? > 0.0, "it got no snapshot");
    let member = cluster.node(new).wire()?.identity().await?.member_id.to_string().parse()?;
    eventually("the new member leads", async || Ok(cluster.client()?.cluster().transfer_leader(Some(member)).await?))
        .await?;
    check(&cluster, "at a new member").await?;

    lose_other_disks(&mut cluster, new).await?;
    recover(&cluster).await?;
    check(&cluster, "after a recovery").await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn receipts_are_in_no_file_in_plaintext_and_their_key_ends_with_the_round() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let digests = WORKERS.map(|(worker, _)| {
        content_digest(&mut pairs_of(worker).iter().map(|(key, value)| pair_digest(key, value)).collect::<Vec<_>>())
    });
    let digests = Needles::new(digests.iter().map(|digest| &digest[..]))?;
    let is_nowhere = |cluster: &Cluster, needles: &Needles, what: &str| {
        let found = needles.files_below(cluster.folder())?;
        ensure!(found.is_empty(), "{what} are in {found:?}");
        Ok(())
    };
    for (id, spec) in [("canary-table", spec()), ("canary-plain", spec().plain())] {
        let run = Run::first(&cluster, id, &spec).await?;
        is_nowhere(&cluster, &digests, "the digests of an open round")?;
        run.finish(&cluster).await?;
        cluster.replace(cluster.follower().await?).await?;
        cluster.settled().await?;
        is_nowhere(&cluster, &digests, "receipts")?;

        let mut keys = Vec::new();
        for node in cluster.nodes() {
            ensure!(!Needles::new([id.as_bytes()])?.files_below(node.data())?.is_empty(), "the search misses a name");
            keys.push(keys_in(node.data())?.remove(&format!("{}.encoding", run.uid)).context("a node has no key")?);
        }
        cluster.client()?.delete_round(run.uid).await?;
        let keys = Needles::new(keys.iter().map(Vec::as_slice))?;
        eventually("the keys are destroyed", async || is_nowhere(&cluster, &keys, "keys")).await?;
    }
    cluster.passed();
    Ok(())
}
