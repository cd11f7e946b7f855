//! At any verbosity, a node reveals no key, value or query.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::UNHEALTHY,
    rounds::{Pairs, check_answers, messages, random_bytes, random_pairs},
    waiting::eventually,
    wire::{self, Wire, chunk, header, pair, refused},
};
use silhouette_proto::v1;
use silhouette_tests::system::{collector::Collector, frames, search::Needles};
use tonic::Status;

/// Queries are searched for in pieces of this many bytes, which are too long to appear by chance.
const QUERY_WINDOW: usize = 24;

/// Output of the run: a log, a page of metrics, a bundle.
struct Source {
    name: String,
    content: Vec<u8>,
}

impl Source {
    fn new(name: impl Into<String>, content: impl Into<Vec<u8>>) -> Self {
        Self { name: name.into(), content: content.into() }
    }
}

/// A run's secrets, and its output so far.
struct Run {
    secrets: Vec<Vec<u8>>,
    reported: Vec<Source>,
}

impl Run {
    /// Records a node's refusal. A refusal's details name the key to the worker who sent it, where
    /// `names_key`; its message never does.
    fn record_refusal<T>(&mut self, what: &str, outcome: Result<T, Status>, names_key: bool) -> Result<()> {
        let status = outcome.err().with_context(|| format!("{what} was not refused"))?;
        self.reported.push(Source::new(format!("{what}: message"), status.message()));
        if !names_key {
            self.reported.push(Source::new(format!("{what}: details"), status.details()));
            self.reported.push(Source::new(format!("{what}: status"), format!("{status:?}")));
        }
        Ok(())
    }

    /// Checks that no output contains a secret.
    fn search(&self) -> Result<()> {
        let needles = Needles::new(self.secrets.iter().map(Vec::as_slice))?;
        for Source { name, content } in &self.reported {
            if let Some(found) = needles.first_in(content) {
                anyhow::bail!("{name} reveals a secret: {found}");
            }
        }
        Ok(())
    }
}

/// Keys as users choose them: text, which no escaping hides. Random enough to be nowhere by chance.
fn readable_pairs(random: &mut fastrand::Rng, count: usize) -> Pairs {
    let word = |random: &mut fastrand::Rng| std::iter::repeat_with(|| random.lowercase()).take(16).collect::<String>();
    (0..count)
        .map(|number| (format!("vertex \"{}\" {number}", word(random)), word(random)))
        .map(|(key, value)| (key.into_bytes(), value.into_bytes()))
        .collect()
}

/// Makes publications of every kind, both accepted and refused.
async fn publish(cluster: &Cluster, run: &mut Run, pairs: &Pairs) -> Result<String> {
    let client = cluster.client()?;
    let round = client.start_round("hushed", &RoundSpec::for_workers(5)).await?;
    let uid = round.uid.to_string();
    let follower = cluster.node(cluster.follower().await?).wire()?;
    let quarter = pairs.len() / 4;
    client.publish(round.uid, "by-stream", pairs[..quarter].to_vec()).await?;
    follower.publish(&uid, "by-batch", messages(&pairs[quarter..2 * quarter].to_vec())).await?;

    // Cut short, and relayed by a follower.
    let open = vec![header(&uid, "cut-short", [7; 16]), chunk(0, messages(&pairs[2 * quarter..3 * quarter].to_vec()))];
    run.record_refusal("a stream that is cut short", follower.stream(open).await, false)?;
    let taken = pairs[0].0.clone();
    for wire in [&follower, &cluster.node(cluster.leader().await?).wire()?] {
        let conflict = vec![pair(taken.clone(), *b"another value, that is secret")];
        run.record_refusal("a conflict", wire.publish(&uid, "intruder", conflict).await, true)?;
        let relayed = vec![header(&uid, "intruder", [9; 16]), chunk(0, vec![pair(taken.clone(), *b"a value")])];
        let commit = wire::commit(1, &[pair(taken.clone(), *b"a value")]);
        let relayed = wire.stream(relayed.into_iter().chain([commit]).collect()).await;
        run.record_refusal("a conflict in a stream", relayed, true)?;
        let twice = vec![pair(taken.clone(), *b"1"), pair(taken.clone(), *b"2")];
        run.record_refusal("a key twice", wire.publish(&uid, "intruder", twice).await, true)?;
        let differs = messages(&pairs[..3].to_vec());
        run.record_refusal("another publication", wire.publish(&uid, "by-stream", differs).await, false)?;
        let long = vec![pair(taken.repeat(600), *b"1")];
        run.record_refusal("a long key", wire.publish(&uid, "intruder", long).await, false)?;
        let value = vec![pair(*b"short", taken.repeat(60_000))];
        run.record_refusal("a long value", wire.publish(&uid, "intruder", value).await, false)?;
        let misplaced = wire.publish("not a uid", "intruder", messages(&pairs[..1].to_vec())).await;
        run.record_refusal("no round", misplaced, false)?;
        // A pair where a request should be.
        let garbage = [&[0x0a, 0x7f][..], &taken].concat();
        for method in ["/silhouette.v1.Rounds/PublishBatch", "/silhouette.v1.Retrieval/Query"] {
            run.record_refusal("garbage", frames::call(wire.channel.clone(), method, garbage.clone()).await, false)?;
        }
    }
    run.secrets.push(b"another value, that is secret".to_vec());
    let rest = [header(&uid, "cut-short", [8; 16]), chunk(0, messages(&pairs[2 * quarter..3 * quarter].to_vec()))];
    let commit = wire::commit(1, &messages(&pairs[2 * quarter..3 * quarter].to_vec()));
    follower.stream(rest.into_iter().chain([commit]).collect()).await?;
    Ok(uid)
}

/// A query of random words, and an invalid one.
async fn query(wire: &Wire, run: &mut Run, uid: &str, random: &mut fastrand::Rng) -> Result<()> {
    let request = v1::GetShapeRequest {
        round: Some(v1::get_shape_request::Round::RoundUid(uid.to_owned())),
        ..Default::default()
    };
    let shape = wire.retrieval.clone().get_shape(request).await?.into_inner().shape.context("a shape")?;
    let asked = |query: Vec<u8>| v1::QueryRequest {
        round_uid: uid.to_owned(),
        encoding_digest: shape.encoding_digest.clone(),
        query: query.into(),
        further_queries: Vec::new(),
        further_parts: Vec::new(),
    };
    // The refusal of a query of another length names the right one.
    let refusal = refused(wire.retrieval.clone().query(asked(Vec::new())).await)?;
    let bytes = refusal.metadata["expectedBytes"].parse()?;
    let mut query = random_bytes(random, bytes);
    // The last byte may have bits that no word needs.
    *query.last_mut().context("a query has bytes")? = 0;
    run.secrets.extend(query.as_chunks::<QUERY_WINDOW>().0.iter().map(Vec::from));
    let answer = wire.retrieval.clone().query(asked(query.clone())).await?.into_inner().answer;
    run.secrets.extend(answer.as_chunks::<QUERY_WINDOW>().0.iter().map(Vec::from));
    query.pop();
    run.record_refusal("a short query", wire.retrieval.clone().query(asked(query)).await, false)
}

/// Publishes and reads with the command line and `--debug`, whose standard error often ends up in logs.
async fn command(cluster: &Cluster, run: &mut Run, pairs: &Pairs) -> Result<()> {
    let control = cluster.control();
    let lines: Vec<u8> = pairs.iter().flat_map(|(key, value)| [key, &b"\t"[..], value, b"\n"].concat()).collect();
    let lines = String::from_utf8(lines)?;
    let key = String::from_utf8(pairs[0].0.clone())?;
    let publish = ["--debug", "round", "publish", "hushed", "--worker", "by-hand", "--from", "-"];
    for (name, arguments, input) in [
        ("publish", &publish[..], lines.as_str()),
        ("publish again", &publish[..], lines.as_str()),
        // Without the fifth worker: until then the round is open, and knows what was published.
        ("seal", &["--debug", "round", "seal", "hushed"], ""),
        ("wait", &["--debug", "round", "wait", "hushed"], ""),
        ("get", &["--debug", "round", "get", "hushed", &key, "--mode", "pir"], ""),
        ("get all", &["--debug", "round", "get", "hushed", "--from", "-", "--mode", "download"], lines.as_str()),
        ("describe", &["--debug", "round", "describe", "hushed", "-o", "json"], ""),
        ("list", &["--debug", "round", "list", "-o", "yaml"], ""),
        ("status", &["--debug", "cluster", "status", "-o", "wide"], ""),
        ("report", &["--debug", "report"], ""),
        ("too late", &["--debug", "round", "publish", "hushed", "--worker", "late", "--from", "-"], lines.as_str()),
    ] {
        let outcome = control.run_with_input(arguments, input).await?;
        // Nodes that log this much can be late with a heartbeat, which the status rightly reports.
        let has_worked = outcome.code == 0 || (name == "status" && outcome.code == UNHEALTHY);
        ensure!(has_worked == (name != "too late"), "{name} ended with {}: {}", outcome.code, outcome.stderr);
        run.reported.push(Source::new(format!("silhouettectl {name}: standard error"), outcome.stderr));
        if !name.starts_with("get") {
            run.reported.push(Source::new(format!("silhouettectl {name}: standard output"), outcome.stdout));
        }
    }
    Ok(())
}

/// Records the nodes' metrics and probes.
async fn probe(cluster: &Cluster, run: &mut Run) -> Result<()> {
    for node in cluster.nodes() {
        for path in ["/metrics", "/readyz?verbose", "/livez", "/startupz"] {
            run.reported.push(Source::new(format!("{path} of {}", node.name()), node.probe(path).await?.body));
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_key_value_or_query_is_in_logs_metrics_traces_or_errors_at_the_most_verbose_level() -> Result<()> {
    let collector = Collector::start().await?;
    let configuration = Configuration::short_times()
        .set("log.level", json!("trace"))
        .number("raft.compact_entries", 30)
        .number("raft.keep_entries", 2)
        .variable("OTEL_EXPORTER_OTLP_ENDPOINT", collector.endpoint())
        .variable("OTEL_BSP_SCHEDULE_DELAY", "200");
    let mut cluster = Cluster::of(3, configuration).await?;
    let mut random = fastrand::Rng::with_seed(21);
    let mut pairs = [random_pairs(&mut random, 60), readable_pairs(&mut random, 60)].concat();
    random.shuffle(&mut pairs);
    let by_command = readable_pairs(&mut random, 40);
    let secrets = pairs.iter().chain(&by_command).flat_map(|(key, value)| [key.clone(), value.clone()]).collect();
    let mut run = Run { secrets, reported: Vec::new() };
    let quarter = pairs.len() / 4;
    pairs.truncate(4 * quarter);

    // One follower is down for long enough to need a snapshot.
    let away = cluster.follower().await?;
    let uid = publish(&cluster, &mut run, &pairs).await?;
    cluster.node_mut(away).kill()?;
    for number in 0..40 {
        let wire = cluster.node(cluster.leader().await?).wire()?;
        wire.start(&format!("filler-{number}"), wire::spec(1)).await.ok();
        let filler = wire.list().await?.into_iter().find(|round| round.round_id == format!("filler-{number}"));
        let filler = filler.context("it was started")?.round_uid;
        wire.publish(&filler, "w0", messages(&pairs[number..=number].to_vec())).await?;
        wire.rounds.clone().delete_round(v1::DeleteRoundRequest { round_uid: filler, ..Default::default() }).await?;
    }
    cluster.node_mut(away).start().await?;
    eventually("a snapshot is installed", async || {
        let installed = cluster.node(away).metric("silhouette_raft_snapshots_installed_total").await?;
        ensure!(installed > 0.0, "none is");
        Ok(())
    })
    .await?;
    command(&cluster, &mut run, &by_command).await?;
    cluster.settled().await?;
    let client = cluster.client()?;
    let round = client.get_round("hushed").await?.uid;
    let published: Pairs = pairs[..3 * quarter].iter().chain(&by_command).cloned().collect();
    check_answers(&client, round, &published, Mode::Pir).await?;
    check_answers(&client, round, &published, Mode::Download).await?;
    for index in 0..3 {
        query(&cluster.node(index).wire()?, &mut run, &uid, &mut random).await?;
    }

    probe(&cluster, &mut run).await?;
    // Stop the nodes cleanly, so that they send their last spans.
    for index in 0..3 {
        cluster.node_mut(index).stop().await?;
    }
    for node in cluster.nodes() {
        run.reported.push(Source::new(format!("the log of {}", node.name()), node.log()?));
    }
    run.reported.push(Source::new("traces", collector.content()));

    // Positive control: every output mentions its round.
    let canary = Needles::new([uid.as_bytes()])?;
    for name in ["the log of node1", "the log of node2", "the log of node3", "traces"] {
        let source = run.reported.iter().find(|source| source.name == name).context("it was kept")?;
        ensure!(canary.first_in(&source.content).is_some(), "{name} does not even mention the round");
    }
    run.search()?;
    cluster.passed();
    Ok(())
}
