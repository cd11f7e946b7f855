//! Released mirrors carry lists of URLs and addresses, and lists with holes. Readers of 0.5 refuse the former and overlook the
//! latter; later ones read all of them.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use silhouette_client::lists::{Allowlist, KeyKind, SigningKey};
use silhouette_harness::{
    binaries::Version, cluster::Cluster, configuration::Configuration, control::Control, waiting::eventually,
};

use super::series::{SERIES, start_mirrors};

pub(crate) async fn old_mirrors_serve_the_new_kinds_and_old_readers_give_no_wrong_verdict(
    released: Version,
) -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (mirrors, key) = (start_mirrors(&cluster, released, [0, 0]).await?, SigningKey::generate()?);
    let (old_mirror, public_key) =
        (Control::new(vec![mirrors[0].addresses().client.to_string()]), key.public_key().to_string());
    for (kind, entry, allowed) in [
        (KeyKind::Domain, "ads.example", "help.ads.example"),
        (KeyKind::Url, "shared.example/kit", "shared.example/kit/help"),
        (KeyKind::Ip, "192.0.2.1", "192.0.2.2"),
    ] {
        let mut allowlist = Allowlist::new(kind)?;
        allowlist.add(allowed.as_bytes())?;
        let mut list = allowlist.into_builder();
        list.add(entry.as_bytes(), b"")?;
        cluster.client()?.series(SERIES).publish_hashed(list.finish()?).sign_with(key.clone()).await?;

        let lookup =
            ["series", "get", SERIES, entry, allowed, "--mode=pir", "--no-discovery", "--public-key", &public_key];
        let matched = async |control: &Control| {
            let found = control.json(&lookup).await?;
            anyhow::Ok(json!([found[0]["matched"], found[1]["matched"]]))
        };
        eventually("the old mirror serves the list", async || {
            let matched = matched(&old_mirror).await?;
            ensure!(matched == json!([entry, Value::Null]), "{kind}: {matched}");
            Ok(())
        })
        .await?;

        let old_reader = old_mirror.clone().of_version(released);
        if released != Version::V0_5 {
            ensure!(matched(&old_reader).await? == json!([entry, Value::Null]), "{kind}");
        } else if kind == KeyKind::Domain {
            ensure!(matched(&old_reader).await? == json!([entry, entry]));
        } else {
            let refusal = old_reader.run(&lookup).await?;
            ensure!(refusal.stdout.is_empty() && refusal.stderr.contains("CLIENT_TOO_OLD"), "{kind}: {refusal:?}");
        }
    }
    drop(mirrors);
    cluster.passed();
    Ok(())
}
