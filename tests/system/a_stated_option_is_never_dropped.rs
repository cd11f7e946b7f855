//! A length or a number of lookups that a worker states is honoured or refused, whoever has started the round.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    rounds::{SMALL_ROUND_PAIRS, numbered_pairs},
};
use silhouette_proto::{LATEST_VERSION, MINIMUM_VERSION, v1};

#[tokio::test(flavor = "multi_thread")]
async fn a_start_that_states_what_the_round_left_to_the_nodes_is_refused_and_stores_no_pair() -> Result<()> {
    for version in [MINIMUM_VERSION, LATEST_VERSION] {
        let cluster = Cluster::unformed(1, Configuration::short_times()).await?;
        let request =
            v1::BootstrapRequest { cluster_id: "c".into(), initial_members: 1, version, ..Default::default() };
        cluster.node(0).wire()?.cluster.bootstrap(request).await?;
        cluster.all_ready().await?;
        let (client, default) = (cluster.client()?, RoundSpec::for_workers(2));
        client.start_round("left-out", &default).await?;
        for (spec, field) in [
            (default.clone().values_up_to(64), "max_value_bytes"),
            (default.clone().expected_lookups(6), "expected_lookups"),
        ] {
            let mut errors = vec![client.start_round("left-out", &spec).await.err()];
            // The first is a single call, and the second a stream.
            for pairs in [1, 20_000] {
                errors.push(client.start_and_publish("left-out", &spec, "w0", numbered_pairs(0..pairs)).await.err());
            }
            for error in errors {
                let error = error.with_context(|| format!("{field} was dropped at version {version}"))?;
                ensure!(error.reason() == "ROUND_SPEC_DIFFERS" && error.to_string().contains(field), "{error}");
            }
            // A worker that states nothing loses nothing.
            let stated = client.start_round(field, &spec).await?.uid;
            assert_eq!(client.start_round(field, &default).await?.uid, stated);
        }
        assert_eq!(client.get_round("left-out").await?.workers, []);
        cluster.passed();
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_refuses_the_same_starts_as_the_node() -> Result<()> {
    const FLAGS: [&[&str]; 5] = [
        &[],
        &["--max-value-bytes=64"],
        &["--expected-lookups=6"],
        &["--max-pairs=9"],
        &["--max-pairs=9", "--max-value-bytes=64"],
    ];
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    for (id, first) in FLAGS.into_iter().enumerate() {
        let id = id.to_string();
        let start = ["round", "start", &id, "--workers=2"];
        control.run(&[&start, first].concat()).await?.succeeded()?;
        for second in FLAGS {
            let real = control.run(&[&start, second].concat()).await?;
            let dry = control.run(&[&start, second, &["--dry-run"]].concat()).await?;
            ensure!(dry.code == real.code, "{second:?} after {first:?}: {dry:?}, but {real:?}");
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_names_the_kind_of_hint_and_the_cost_of_a_full_one() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, client) = (cluster.control(), cluster.client()?);
    for (id, flags, warns, stated, encoded) in [
        ("default", &[][..], false, "chosen by the nodes", "small"),
        ("large", &["--expected-lookups=6"], true, "full", "full"),
        ("both", &["--expected-lookups=6", "--small-hint"], false, "small", "small"),
        ("few", &["--expected-lookups=6", "--max-pairs=16384"], false, "full", "full"),
    ] {
        let started = control.run(&[&["round", "start", id, "--workers=1"], flags].concat()).await?;
        ensure!(started.code == 0 && started.stderr.contains("--small-hint") == warns, "{id}: {started:?}");
        let round = client.get_round(id).await?;
        let pairs = if round.spec.max_pairs.is_some() { 1 } else { SMALL_ROUND_PAIRS + 1 };
        client.publish(round.uid, "w0", numbered_pairs(0..pairs)).await?;
        client.wait(round.uid).await?;
        let described = control.run(&["round", "describe", id]).await?.stdout;
        let hints = described.lines().filter_map(|line| line.trim().strip_prefix("Hint:")?.trim().split(',').next());
        assert_eq!(hints.collect::<Vec<_>>(), [stated, encoded], "{described}");
        assert_eq!(control.json(&["round", "describe", id]).await?["retrieval"]["smallHint"], encoded == "small");
    }
    cluster.passed();
    Ok(())
}
