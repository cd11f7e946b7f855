//! A round without `--max-pairs` costs what it holds. A chunk beyond a node's memory or a team's quota is refused, and the round stays open.

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_client::{Client, Error, Mode, Phase, Refusal, RoundSpec, RoundUid, RunSpec, ValueType};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    rounds::{Pairs, SMALL_ROUND_PAIRS, check_answers, large_spec, numbered_pairs, published},
    waiting::{TIME_LIMIT, eventually},
};
use silhouette_tests::system::caches::with_small_budget;

/// One worker's pairs. They fit the first charge of a round, but those of two workers do not.
fn half(worker: usize) -> Pairs {
    let count = SMALL_ROUND_PAIRS / 2 + 1;
    numbered_pairs(worker * count..(worker + 1) * count)
}

/// Starts a round without flags, to which the first of two workers has published.
async fn half_filled(client: &Client, id: &str) -> Result<RoundUid> {
    Ok(client.start_and_publish(id, &RoundSpec::for_workers(2), "w0", half(0)).await?.round)
}

/// Waits until the round is Ready, and checks the first and the last pair of each worker.
async fn has_both_halves(client: &Client, uid: RoundUid) -> Result<()> {
    client.wait(uid).await?;
    let ends = [half(0), half(1)].map(|pairs| [pairs[0].clone(), pairs[pairs.len() - 1].clone()]);
    check_answers(client, uid, &ends.concat(), Mode::Download).await
}

async fn charge_of(client: &Client, uid: RoundUid) -> Result<u64> {
    Ok(client.get_round(uid).await?.reserved_bytes)
}

/// The charge of an open round without flags: at its start, and after it has doubled once.
async fn first_charges(client: &Client) -> Result<(u64, u64)> {
    let round = client.start_round("measured", &RoundSpec::for_workers(2)).await?;
    client.publish(round.uid, "w0", numbered_pairs(0..SMALL_ROUND_PAIRS + 1)).await?;
    let doubled = charge_of(client, round.uid).await?;
    client.delete_round(round.uid).await?;
    Ok((round.reserved_bytes, doubled))
}

/// A client whose rounds, `team/*`, may take this many bytes together.
async fn team_with_quota(cluster: &Cluster, certificates: &Certificates, bytes: u64) -> Result<Client> {
    let arguments = ["--worker", "w{any}", "--rounds", "team/*", "--storage", &bytes.to_string()];
    let token = certificates.token(&cluster.control(), "team", &arguments).await?;
    Ok(certificates.client(cluster.endpoints()).token_file(token).build()?)
}

fn quota_refusal<T: std::fmt::Debug>(outcome: Result<T, Error>) -> Result<Refusal> {
    match outcome {
        Err(Error::Refused(refusal)) if refusal.reason() == "MEMORY_BUDGET_EXCEEDED" => {
            ensure!(refusal.message().contains("team/*") && refusal.metadata("limit").is_some(), "{refusal:?}");
            Ok(refusal)
        }
        other => bail!("the outcome is {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hundred_rounds_are_open_at_once_in_a_default_pod() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::default_pod()).await?;
    let client = cluster.client()?;
    let specs = [RoundSpec::for_workers(2), RoundSpec::for_workers(2).value_type(ValueType::U64)];
    for (number, spec) in specs.iter().cycle().take(100).enumerate() {
        client.start_and_publish(format!("r{number}"), spec, "w0", [("key", [1; 8])]).await?;
    }
    ensure!(client.list_rounds().await?.iter().filter(|round| round.phase == Phase::Open).count() == 100);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn values_may_have_1024_bytes_and_the_refusal_of_longer_ones_names_the_flag() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::default_pod()).await?;
    let (client, control) = (cluster.client()?, cluster.control());
    control.run(&["round", "start", "long", "--workers=2"]).await?.succeeded()?;
    let uid = client.get_round("long").await?.uid;
    let pairs = |key: &str, bytes| vec![(key.as_bytes().to_vec(), vec![b'v'; bytes])];
    let publish = async |bytes| {
        let arguments = ["round", "publish", "long", "--worker=w1", "--from=-"];
        control.run_with_input(&arguments, &format!("b\t{}\n", "v".repeat(bytes))).await
    };

    let error = client.publish(uid, "w0", pairs("a", 1_025)).await.err().context("the value is accepted")?;
    ensure!(error.reason() == "VALUE_TOO_LONG" && error.to_string().contains("values_up_to"), "{error}");
    let refused = publish(1_025).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("--max-value-bytes"), "{refused:?}");

    client.publish(uid, "w0", pairs("a", 1_024)).await?;
    publish(1_024).await?.succeeded()?;
    client.wait(uid).await?;
    for mode in [Mode::Pir, Mode::Download] {
        check_answers(&client, uid, &[pairs("a", 1_024), pairs("b", 1_024)].concat(), mode).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chunk_that_no_node_could_encode_is_refused_and_its_round_keeps_the_earlier_pairs() -> Result<()> {
    let cluster = Cluster::of(3, with_small_budget(Configuration::short_times())).await?;
    let client = cluster.client()?;
    let uid = half_filled(&client, "outgrown").await?;
    let error = client.publish(uid, "w1", numbered_pairs(100_000..200_000)).await.err().context("the pairs fit")?;
    ensure!(error.reason() == "ROUND_TOO_LARGE", "{error}");
    assert_eq!(client.get_round(uid).await?.phase, Phase::Open);

    client.publish(uid, "w1", [("key", "value")]).await?;
    client.wait(uid).timeout(TIME_LIMIT).await?;
    check_answers(&client, uid, &[half(0), vec![("key".into(), "value".into())]].concat(), Mode::Download).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_charge_shows_only_the_doublings_of_the_pairs() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::default_pod()).await?;
    let client = cluster.client()?;
    let round = client.start_round("doubling", &RoundSpec::for_workers(10)).await?;
    let (mut charges, mut published) = (vec![round.reserved_bytes], 0);
    for pairs in [1, SMALL_ROUND_PAIRS, SMALL_ROUND_PAIRS + 1, 2 * SMALL_ROUND_PAIRS, 2 * SMALL_ROUND_PAIRS + 1] {
        client.publish(round.uid, format!("w{pairs}"), numbered_pairs(published..pairs)).await?;
        charges.push(charge_of(&client, round.uid).await?);
        published = pairs;
    }
    let changes: Vec<_> = charges.array_windows().map(|[before, after]| after.cmp(before) as i8).collect();
    ensure!(changes == [0, 0, 1, 0, 1], "the charges are {charges:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_notes_of_steps_count_towards_a_quota() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::default_pod()).await?;
    let (all, spec) = (cluster.client()?, RunSpec::new(RoundSpec::for_named_workers(["w0"])));
    let run = all.join_run("team/run", "w0", &spec).await?;
    let step = run.publish(1, [("key", "value")]).note(vec![b'n'; run.max_note_bytes()]).await?.step.round.uid;
    let team = team_with_quota(&cluster, &certificates, 1 << 20).await?;
    let too_large = RoundSpec::for_workers(1).max_pairs(100_000);
    eventually("the quota is charged for the step and its note", async || {
        let refusal = quota_refusal(team.start_round("team/large", &too_large).await)?;
        let left: u64 = refusal.metadata("limit").context("the refusal has no limit")?.parse()?;
        ensure!(left + charge_of(&all, step).await? + run.max_note_bytes() as u64 <= 1 << 20, "{left} bytes are left");
        Ok(())
    })
    .await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_long_value_changes_nothing_visible_before_sealing() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::default_pod()).await?;
    let (all, node, spec) = (cluster.client()?, cluster.node(0), RoundSpec::for_workers(4));
    let (first, doubled) = first_charges(&all).await?;
    // The table for the long value is many times this quota.
    let team = team_with_quota(&cluster, &certificates, doubled + first / 2).await?;
    let mut seen = Vec::new();
    for (id, bytes) in [("team/short", 1), ("team/long", 1_024)] {
        let uid = team.start_and_publish(id, &spec, "w0", [("key", vec![b'v'; bytes])]).await?.round;
        assert_eq!(charge_of(&team, uid).await?, first);
        team.publish(uid, "w1", numbered_pairs(0..2 * SMALL_ROUND_PAIRS - 1)).await?;
        assert_eq!(charge_of(&team, uid).await?, doubled);

        let mut figures = vec![node.wire()?.status().await?.stored_bytes];
        for metric in ["silhouette_rounds_stored_bytes", "silhouette_memory_reserved_bytes"] {
            figures.push(node.metric(metric).await? as u64);
        }
        let more = numbered_pairs(2 * SMALL_ROUND_PAIRS - 1..2 * SMALL_ROUND_PAIRS);
        let of_chunk = quota_refusal(team.publish(uid, "w2", more).await)?;
        let of_start = quota_refusal(team.start_round("team/large", &large_spec(1)).await)?;
        let messages = [of_chunk, of_start].map(|refusal| {
            format!("{} {:?}", refusal.message().replace(id, ""), ["bytes", "limit"].map(|name| refusal.metadata(name)))
        });
        seen.push((figures, messages, team.get_round(uid).await?.spec));
        all.delete_round(uid).await?;
    }
    assert_eq!(seen[0], seen[1]);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_refuses_the_chunk_that_raises_the_charge_until_the_team_makes_room() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::default_pod()).await?;
    let all = cluster.client()?;
    let (first, doubled) = first_charges(&all).await?;
    // If this round were still open, the chunk would wait for it to finish.
    let (other, _) = published(&cluster, "team/other", &RoundSpec::for_workers(1), 1).await?;
    let team = team_with_quota(&cluster, &certificates, charge_of(&all, other).await? + doubled - 1).await?;
    let uid = half_filled(&team, "team/doubling").await?;

    quota_refusal(team.publish(uid, "w1", half(1)).await)?;
    let round = team.get_round(uid).await?;
    ensure!((round.phase, round.workers_published, round.reserved_bytes) == (Phase::Open, 1, first), "{round:?}");
    let foreign = half_filled(&all, "foreign").await?;
    all.publish(foreign, "w1", half(1)).await.context("the cluster itself has room")?;

    all.delete_round(other).await?;
    team.publish(uid, "w1", half(1)).await?;
    has_both_halves(&team, uid).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_refuses_a_stream_whose_last_chunk_raises_the_charge() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::default_pod()).await?;
    let (_, doubled) = first_charges(&cluster.client()?).await?;
    let team = team_with_quota(&cluster, &certificates, doubled).await?;
    let (spec, first) = (RoundSpec::for_workers(3), SMALL_ROUND_PAIRS + 1);
    let uid = team.start_and_publish("team/full", &spec, "w0", numbered_pairs(0..first)).await?.round;
    // Only the last pair is too much, and the chunks before it are still under way.
    quota_refusal(team.publish(uid, "w1", numbered_pairs(first..2 * SMALL_ROUND_PAIRS + 1)).await)?;
    assert_eq!(charge_of(&team, uid).await?, doubled);
    // The refused upload has left nothing behind that would count.
    team.publish(uid, "w2", numbered_pairs(first..2 * SMALL_ROUND_PAIRS)).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_is_charged_to_the_quota_of_its_starter_whoever_publishes() -> Result<()> {
    let (mut cluster, certificates) = Certificates::cluster(1, Configuration::default_pod()).await?;
    let other = cluster.client()?;
    let (_, doubled) = first_charges(&other).await?;
    let team = team_with_quota(&cluster, &certificates, doubled - 1).await?;
    let (of_team, of_other) = (half_filled(&team, "team/own").await?, half_filled(&other, "team/foreign").await?);
    cluster.restart_all().await?;

    team.publish(of_other, "w1", half(1)).await?;
    has_both_halves(&team, of_other).await?;
    quota_refusal(other.publish(of_team, "w1", half(1)).await)?;
    cluster.passed();
    Ok(())
}

mod long {
    use futures::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream::FuturesUnordered};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn forty_five_rounds_that_double_at_once_all_finish_through_a_killed_leader() -> Result<()> {
        let mut cluster = Cluster::of(3, Configuration::default_pod()).await?;
        let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
        let uids = try_join_all((0..45).map(async |number| half_filled(&client, &format!("r{number}")).await)).await?;
        let finish = async |uid| {
            client.publish(uid, "w1", half(1)).await?;
            has_both_halves(&client, uid).await
        };
        let mut rounds: FuturesUnordered<_> = uids.into_iter().map(finish).collect();
        rounds.by_ref().take(3).try_collect::<()>().await?;
        let leader = cluster.leader().await?;
        cluster.node_mut(leader).kill()?;
        rounds.try_collect::<()>().await?;
        cluster.passed();
        Ok(())
    }
}
