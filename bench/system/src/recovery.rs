//! How a cluster copes with distance and size: failover over slow links, a follower that returns beside large open rounds,
//! and how long a large publication keeps readers from the state.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use silhouette_client::{Client, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    waiting::within,
    wire::{self, Wire},
};
use silhouette_proto::{ChunkWriter, content_digest, pair_digest, v1};
use silhouette_report::{
    parts::{DETAILS, RECOVERY},
    report::{Bound, Report, Row},
    rounds::{EXPECTED_LOOKUPS, key, value},
};
use tokio::{select, time::sleep};

use crate::rounds::{VALUE_BYTES, cluster, configuration, median};

pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    distant_failover(report).await?;
    returning_follower(report).await?;
    locked_state(report).await
}

/// Kills leaders. A successor should not wait for the election timeout of one second.
async fn distant_failover(report: &mut Report) -> Result<()> {
    const TRIALS: usize = 9;
    let mut cluster = Cluster::with_links(3, configuration()).await?;
    for delay in [15, 40, 100] {
        cluster.links()?.delay_all(Duration::from_millis(delay));
        let (mut seconds, mut in_one_term) = (Vec::new(), 0);
        for _ in 0..TRIALS {
            let (leader, term) = cluster.leader_and_term().await?;
            cluster.node_mut(leader).kill()?;
            let begun = Instant::now();
            let successor = cluster.successor_of(leader).await?;
            seconds.push(begun.elapsed().as_secs_f64());
            in_one_term += usize::from(cluster.node(successor).wire()?.status().await?.term == term + 1);
            cluster.node_mut(leader).start().await?;
            cluster.all_ready().await?;
        }
        let name = format!("a new leader, with {delay} ms each way between nodes");
        let row = Row::new(RECOVERY, name, "s", median(seconds)).guard(Bound::AtMost(1.0));
        report.add(row.noting(&format!("{in_one_term} of {TRIALS} elections took one term")))?;
    }
    cluster.passed();
    Ok(())
}

/// Kills a follower for four seconds beside 32 open rounds of a million pairs, while a small round ends every second.
async fn returning_follower(report: &mut Report) -> Result<()> {
    const OPEN_ROUNDS: u64 = 32;
    const PAIRS: u64 = 1_000_000;
    const TIME_LIMIT: Duration = Duration::from_secs(90);
    let mut cluster = cluster(3).await?;
    let client = cluster.client()?;
    let pairs: Vec<_> = (0..PAIRS).map(|pair| (key(pair), value(pair, VALUE_BYTES))).collect();
    for round in 0..OPEN_ROUNDS {
        let spec = RoundSpec::for_workers(2).max_pairs(PAIRS).values_of(VALUE_BYTES).expected_lookups(EXPECTED_LOOKUPS);
        client.publish(client.start_round(format!("open-{round}"), &spec).await?.uid, "w0", pairs.clone()).await?;
    }
    cluster.settled().await?;
    let (leader, follower) = (cluster.leader().await?, cluster.follower().await?);
    let returning = async {
        sleep(Duration::from_secs(2)).await;
        let before = cluster.node(follower).memory()?.resident;
        cluster.node_mut(follower).kill()?;
        sleep(Duration::from_secs(4)).await;
        let begun = Instant::now();
        cluster.node_mut(follower).start().await?;
        let opened = begun.elapsed();
        let (node, leader) = (cluster.node(follower), cluster.node(leader).wire()?);
        let mut was_ready = false;
        let caught_up = within(TIME_LIMIT, "the follower has caught up", async || {
            let (is_ready, commit) = (node.probe("/readyz").await?.is_ok(), leader.status().await?.commit_index);
            sleep(Duration::from_millis(100)).await;
            let has_caught_up = node.wire()?.status().await?.applied_index >= commit;
            was_ready |= is_ready && !has_caught_up;
            ensure!(has_caught_up, "it is behind");
            Ok(begun.elapsed())
        })
        .await;
        anyhow::Ok((opened, caught_up.ok(), was_ready, [node.memory()?.peak, before]))
    };
    let (opened, caught_up, was_ready, memory) = select! {
        measured = returning => measured?,
        failed = end_a_round_every_second(&client) => return failed,
    };
    cluster.passed();
    let name = "a follower beside 32 million open pairs, from its restart until it has caught up";
    let row = Row::new(RECOVERY, name, "s", caught_up.unwrap_or(TIME_LIMIT).as_secs_f64());
    let row = row.beside("opening its data", opened.as_secs_f64()).target(Bound::AtMost(30.0));
    let reason = match (caught_up, was_ready) {
        (None, _) => "it never did",
        (_, true) => "it was ready before",
        (_, false) => "it was not ready before",
    };
    report.add(row.noting(reason).guard_that("it catches up before it is ready", caught_up.is_some() && !was_ready))?;
    let [peak, before] = memory.map(|bytes| bytes as f64 / f64::from(1 << 30));
    let row = Row::new(RECOVERY, "its peak memory meanwhile", "GiB", peak);
    report.add(row.beside("before it was killed", before).ratio_guard(Bound::AtMost(1.3)))
}

/// Returns only if it fails.
async fn end_a_round_every_second(client: &Client) -> Result<()> {
    for round in 0.. {
        let uid = client.start_round(format!("small-{round}"), &RoundSpec::for_workers(2).max_pairs(16)).await?.uid;
        client.publish(uid, "w0", [("key", "value")]).await?;
        client.delete_round(uid).await?;
        sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}

/// Sends one node the entries that take longest to apply, and asks it all the while for something that needs its state.
async fn locked_state(report: &mut Report) -> Result<()> {
    const PAIRS: u32 = 1 << 23;
    let room = 2 * u64::from(PAIRS);
    let limits = configuration().number("rounds.max_pairs", room).number("rounds.max_bytes_per_round", 100 * room);
    let cluster = Cluster::of(1, limits).await?;
    let (client, node) = (cluster.client()?, cluster.node(0).wire()?);
    let uid = client.start_round("large", &RoundSpec::for_workers(3).max_pairs(room).values_of(1)).await?.uid;
    let upload = densest_upload(PAIRS);
    let send = async |worker: &str, attempt: u8, parts: &[v1::PublishValuesRequest]| {
        node.stream([&[wire::header(&uid.to_string(), worker, [attempt; 16])], parts].concat()).await
    };
    let work = async {
        send("first", 1, &upload).await?;
        // An upload that is abandoned and replaced, and a commit in which every key conflicts.
        ensure!(wire::refused(send("second", 1, &upload[..upload.len() - 1]).await)?.reason == "STREAM_MALFORMED");
        ensure!(wire::refused(send("second", 2, &upload).await)?.reason == "KEY_CONFLICT");
        anyhow::Ok(client.delete_round(uid).await?)
    };
    let (mut longest, observer) = (Duration::ZERO, cluster.node(0).wire()?);
    select! {
        done = work => done?,
        failed = time_reads(&observer, &mut longest) => return failed,
    }
    cluster.passed();
    let name = "the longest wait for a node's state, while uploads of 8 million pairs commit, conflict and are dropped";
    let row = Row::new(DETAILS, name, "ms", longest.as_secs_f64() * 1e3);
    report.add(row.target(Bound::AtMost(100.0)))
}

/// Chunks of almost 1 MiB with the shortest pairs, and a commit without their digest, which costs the node most.
fn densest_upload(pairs: u32) -> Vec<v1::PublishValuesRequest> {
    use v1::publish_values_request::Part;
    const PAIRS_PER_CHUNK: usize = 100_000;
    let keys: Vec<_> =
        (0..pairs).map(|number| <[u8; 3]>::try_from(&number.to_le_bytes()[..3]).unwrap_or_default()).collect();
    let chunk = |(sequence, keys): (u64, &[[u8; 3]])| {
        let mut chunk = ChunkWriter::new(sequence);
        for key in keys {
            chunk.push(key, b"v");
        }
        Part::EncodedChunk(v1::EncodedChunk { sequence, chunk: chunk.finish().into() })
    };
    let mut parts: Vec<_> = (0..).zip(keys.chunks(PAIRS_PER_CHUNK)).map(chunk).collect();
    let digest = content_digest(&mut keys.iter().map(|key| pair_digest(key, b"v")).collect::<Vec<_>>()).to_vec().into();
    let (chunks, pairs) = (parts.len() as u64, pairs.into());
    parts.push(Part::Commit(v1::PublishCommit { chunks, pairs, digest, ..v1::PublishCommit::default() }));
    parts.into_iter().map(|part| v1::PublishValuesRequest { part: Some(part) }).collect()
}

/// Returns only if it fails.
async fn time_reads(node: &Wire, longest: &mut Duration) -> Result<()> {
    loop {
        let begun = Instant::now();
        node.configuration().await?;
        *longest = begun.elapsed().max(*longest);
        sleep(Duration::from_millis(1)).await;
    }
}
