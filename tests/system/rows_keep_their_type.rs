//! Nodes record the element type and shape of rows, and the command line reads and shows them as numbers.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{RoundSpec, ValueType};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, control::Control, waiting::eventually};
use silhouette_proto::{MINIMUM_VERSION, v1};

fn of_rows(workers: u32, row: &str) -> Result<RoundSpec> {
    Ok(RoundSpec::for_workers(workers).rows_of(row.parse()?))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_with_other_rows_of_the_same_length_is_refused() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, floats) = (cluster.client()?, of_rows(2, "f32x2")?);
    let uid = client.start_round("rows", &floats).await?.uid;
    cluster.restart_all().await?;
    for other in ["i32x2", "f32x1x2", "f64x1"] {
        let spec = of_rows(2, other)?;
        let started = client.start_round("rows", &spec).await.err().context("it has joined")?;
        let published = client.start_and_publish("rows", &spec, "w0", [("a", [0; 8])]).await;
        for error in [started, published.err().context("it has published")?] {
            ensure!(error.reason() == "ROUND_SPEC_DIFFERS" && error.to_string().contains("row_type"), "{error}");
        }
    }
    // This is how a worker of 0.10 starts it.
    let bytes = RoundSpec::for_workers(2).value_type(ValueType::Bytes).values_of(8);
    let joined = client.start_round("rows", &bytes).await?;
    assert_eq!((joined.uid, joined.spec.row_type, joined.workers_published), (uid, floats.row_type, 0));
    let earlier = client.start_round("earlier", &bytes).await?.uid;
    assert_eq!(client.start_round("earlier", &floats).await?.uid, earlier);
    cluster.restart_all().await?;
    let refusal = client.start_round("earlier", &of_rows(2, "i32x2")?).await.err().context("it has joined")?;
    assert_eq!(refusal.reason(), "ROUND_SPEC_DIFFERS");
    for worker in ["w0", "w1"] {
        client.publish(earlier, worker, [(worker, [0; 8])]).await?;
    }
    client.wait(earlier).await?;
    assert_eq!(client.shape(earlier).await?.row_type(), floats.row_type);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_reads_and_shows_rows_as_numbers() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    let publish = async |id: &str, flags: &[&str], input: &str| {
        control.run_with_input(&[&["round", "publish", id, "--from=-"], flags].concat(), input).await
    };
    let started = control.json(&["round", "start", "rows", "--workers=2", "--row-type=f32x2", "--plain"]).await?;
    assert_eq!((&started["spec"]["rowType"], &started["spec"]["fixedValueBytes"]), (&json!("f32x2"), &json!(8)));
    for wrong in ["3", "[1,2,3]", "[16777217,1]"] {
        let refused = publish("rows", &["--worker=w0"], &format!("a\t[1,2]\nb\t{wrong}\n")).await?;
        ensure!(refused.code == 2 && refused.stderr.contains("line 2"), "{refused:?}");
    }
    publish("rows", &["--worker=w0"], "a\t[3, 4]\nb\t[0.1,\"-inf\"]\n").await?.succeeded()?;
    publish("rows", &["--worker=w1", "--value-type=bytes"], "c\tAACAPwAAAEA=\n").await?.succeeded()?;
    control.run(&["round", "wait", "rows"]).await?.succeeded()?;
    let listed = control.run(&["round", "pairs", "rows"]).await?.stdout;
    insta::assert_snapshot!(listed, @r#"
    {"key":"a","value":[3.0,4.0]}
    {"key":"b","value":[0.1,"-inf"]}
    {"key":"c","value":[1.0,2.0]}
    "#);

    control.run(&["round", "start", "copy", "--workers=1", "--row-type=f32x2"]).await?.succeeded()?;
    publish("copy", &["--worker=w0"], &listed).await?.succeeded()?;
    control.run(&["round", "wait", "copy"]).await?.succeeded()?;
    let mut mirror = cluster.mirror("mirror", Configuration::short_times().set("mirror.rounds", json!(["copy"])))?;
    mirror.start().await?;
    mirror.ready().await?;
    for reader in [&control, &Control::new(vec![mirror.addresses().client.to_string()])] {
        let found = reader.json(&["round", "get", "copy", "b", "absent", "--mode=pir"]).await?;
        assert_eq!(found, json!([{ "key": "b", "value": [0.1, "-inf"] }, { "key": "absent", "value": null }]));
    }
    let bytes = control.json(&["round", "get", "copy", "c", "--value-type=bytes"]).await?;
    assert_eq!(bytes[0]["value"], json!({ "base64": "AACAPwAAAEA=" }));
    for (flag, code) in [("--expect=[3,4]", 0), ("--expect=[4,3]", 1), ("--expect=3", 2), ("--value-type=f64", 2)] {
        let outcome = control.run(&["round", "get", "copy", "a", flag]).await?;
        ensure!(outcome.code == code, "{flag}: {outcome:?}");
    }
    drop(mirror);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_are_refused_before_the_raise_with_the_command_that_allows_them() -> Result<()> {
    let cluster = Cluster::unformed(1, Configuration::short_times()).await?;
    let (cluster_id, version) = ("old".to_owned(), MINIMUM_VERSION);
    let request = v1::BootstrapRequest { cluster_id, initial_members: 1, version, ..Default::default() };
    cluster.node(0).wire()?.cluster.bootstrap(request).await?;
    cluster.all_ready().await?;
    let (client, spec) = (cluster.client()?, of_rows(1, "f32x2")?);
    let started = client.start_round("rows", &spec).await.err().context("it has started")?;
    let published = client.start_and_publish("rows", &spec, "w0", [("a", [0; 8])]).await;
    for error in [started, published.err().context("it has published")?] {
        ensure!(error.reason() == "VERSION_UNSUPPORTED" && error.to_string().contains("cluster upgrade"), "{error}");
    }
    assert_eq!(client.list_rounds().await?, []);

    let upgrade = async || cluster.control().run(&["cluster", "upgrade", "--yes"]).await?.succeeded();
    eventually("the member has registered its release", upgrade).await?;
    assert_eq!(client.start_round("rows", &spec).await?.spec.row_type, spec.row_type);
    cluster.passed();
    Ok(())
}
