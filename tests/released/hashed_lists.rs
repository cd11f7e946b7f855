//! A release that does not know hashed lists refuses them, and never gives a verdict.

use anyhow::{Result, ensure};
use serde_json::json;
use silhouette_client::lists::{KeyKind, ListBuilder};
use silhouette_harness::{
    binaries::Version, cluster::Cluster, configuration::Configuration, control::Control, waiting::eventually,
};

const KEY: &str = "phishing.example";

/// Checks that a command fails with this text in its message, and prints no result.
async fn is_refused(control: &Control, arguments: &[&str], advice: &str) -> Result<()> {
    let outcome = control.run(arguments).await?;
    let is_refusal = outcome.code == 1 && outcome.stdout.is_empty() && outcome.stderr.contains(advice);
    ensure!(is_refusal, "{arguments:?}: {outcome:?}");
    Ok(())
}

pub(crate) async fn old_clients_and_mirrors_refuse_a_hashed_list_without_a_verdict(released: Version) -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (series, old) = (cluster.client()?.series("daily"), cluster.control().of_version(released));
    // The mirror first serves an ordinary series of the same name, which it must not keep.
    series.publish([("other.example", "")]).await?;
    let chosen = json!({ "of": cluster.endpoints(), "series": ["daily"], "interval": "200ms" });
    let mut mirror = cluster.mirror("old-mirror", Configuration::short_times().set("mirror", chosen))?;
    mirror.change_version(released);
    mirror.start().await?;
    mirror.ready().await?;
    series.delete().await?;
    let mut list = ListBuilder::new(KeyKind::Domain)?;
    list.add(KEY.as_bytes(), b"")?;
    let id = series.publish_hashed(list.finish()?).await?.round.id;

    for mode in ["pir", "download"] {
        is_refused(&old, &["series", "get", "daily", KEY, "--mode", mode], "update it").await?;
        is_refused(&old, &["round", "get", &id, KEY, "--mode", mode], "update it").await?;
    }
    let published = old.run_with_input(&["series", "publish", "daily", "--from", "-"], "other.example\n").await?;
    let has_advice = ["--keys", "series delete daily"].iter().all(|advice| published.stderr.contains(advice));
    ensure!(published.code == 1 && has_advice, "{published:?}");
    for arguments in [&["series", "list"][..], &["round", "list"]] {
        old.run(arguments).await?.succeeded()?;
    }

    let endpoint = mirror.addresses().client.to_string();
    let lookup = ["series", "get", "daily", KEY];
    for version in [released, Version::Current] {
        let control = Control::new(vec![endpoint.clone()]).of_version(version);
        eventually("the mirror knows the list", async || is_refused(&control, &lookup, "call a node").await).await?;
        is_refused(&control, &["round", "get", &id, KEY], "call a node").await?;
    }
    mirror.ready().await?;
    // Endpoints take turns, so some of these calls go to the mirror first.
    let both = cluster.client_builder().endpoint(endpoint).build()?.series("daily");
    for _ in 0..4 {
        ensure!(both.get(KEY).await?.is_some(), "the list has changed");
    }
    drop(mirror);
    cluster.passed();
    Ok(())
}
