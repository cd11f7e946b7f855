//! The data of 0.6: lists of URLs and ranges, holes, several sources, parts with a shared seed, a rollback and a revocation.

use std::{collections::BTreeMap, fs};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Mode, Series};
use silhouette_harness::{binaries::binary, command::output, control::Outcome, needs};
use silhouette_proto::v1::mirroring_client::MirroringClient;

use super::{Opened, UNPACKER, text_pairs};
use crate::mirrors_serve_what_the_cluster_confirms::catalogue_of;

/// For each list in service, keys as a reader may type them, each with the entry that matches.
type Verdicts = BTreeMap<String, BTreeMap<String, Option<String>>>;

/// The series of a list at one node. It verifies the signature if the list has one.
fn series_at(opened: &Opened, index: usize, id: &str) -> Result<Series> {
    let series = opened.cluster.client_of(index)?.series(id.split_once('/').context("a list has a number")?.0);
    if !id.starts_with("signed") {
        return Ok(series);
    }
    Ok(series.verified_by([fs::read_to_string(opened.files.join("first.pub"))?.trim().parse()?])?)
}

/// Checks that each node gives the verdicts that the release gave, for this many lists.
pub(super) async fn gives_the_verdicts(opened: &Opened, count: usize) -> Result<()> {
    let lists: Verdicts = serde_json::from_slice(&fs::read(opened.files.join("verdicts.json"))?)?;
    assert_eq!(lists.len(), count);
    for (id, verdicts) in lists {
        let matched: Vec<_> = verdicts.values().map(|entry| entry.clone().map(String::into_bytes)).collect();
        for index in 0..3 {
            for mode in [Mode::Pir, Mode::Download] {
                let found = series_at(opened, index, &id)?.get_many(verdicts.keys().cloned()).mode(mode).await?;
                assert_eq!((&found.edition.round_id, &found.matched), (&id, &matched), "by {mode:?}");
            }
        }
    }
    Ok(())
}

async fn serves_every_list(opened: &Opened) -> Result<()> {
    gives_the_verdicts(opened, 7).await?;
    let in_parts = series_at(opened, 0, "signed-parts/2")?.get_many(["00".repeat(20)]).mode(Mode::Pir).await?;
    assert_eq!(in_parts.answers.traffic().queries, 1, "the parts no longer share their seed");
    let unfinished = series_at(opened, 0, "half-parts/1")?.get("00".repeat(20)).await;
    assert_eq!(unfinished.err().context("an unfinished list gave a verdict")?.reason(), "ROUND_NOT_FOUND");
    Ok(())
}

async fn keeps_its_founding_and_its_revocation(opened: &Opened) -> Result<()> {
    let founding = fs::read_to_string(opened.files.join("founding.txt"))?;
    for node in opened.cluster.nodes() {
        let catalogue = MirroringClient::new(node.wire()?.channel).get_catalogue(catalogue_of("*")).await?.into_inner();
        assert_eq!(catalogue.founding, founding.trim());
    }
    let is_new = opened.cluster.client()?.cluster().revoke(&["0123456789abcdef".to_owned()]).await?;
    ensure!(!is_new, "the revocation is gone");
    Ok(())
}

/// Runs `series publish` in the archive's root, since sources are recognised by their paths.
pub(super) async fn publish(opened: &Opened, arguments: &str) -> Result<Outcome> {
    let mut command = std::process::Command::new(binary("silhouettectl")?);
    command.args(["series", "publish", "--endpoints", &opened.cluster.endpoints().join(",")]);
    command.args(arguments.split(' ')).current_dir(&opened.files);
    Outcome::of(&output(command, "").await?)
}

async fn continues_its_series(opened: &Opened) -> Result<()> {
    let client = opened.cluster.client()?;
    publish(opened, "spare --keys host --from feeds/tuesday.txt").await?.succeeded()?;
    assert_eq!(client.series("spare").rollback().await?.restored.id, "spare/1", "an unchanged list became the spare");
    ensure!(client.series("spare").get("monday.example").await?.is_some());

    publish(opened, "half-parts --keys host --from feeds/monday.txt").await?.succeeded()?;
    assert_eq!(client.series("half-parts").rounds().await?.len(), 1, "the killed publisher's rounds remain");

    let merged = "merged --keys domain --from feeds/ads.txt --from feeds/rules.txt --allow feeds/allowed.txt";
    let ads = opened.files.join("feeds/ads.txt");
    let whole = fs::read_to_string(&ads)?;
    fs::write(&ads, whole.split_inclusive('\n').take(40).collect::<String>())?;
    let shortened = publish(opened, merged).await?;
    ensure!(shortened.code == 1 && shortened.stderr.contains("ads.txt has 40 entries"), "{shortened:?}");

    // This list has holes and short fingerprints, so its owner has to publish it again.
    fs::write(&ads, whole)?;
    publish(opened, &format!("{merged} --fingerprint-bytes 5")).await?.succeeded()?;
    assert_eq!(client.series("merged").newest().await?.hashed.map(|list| list.fingerprint_bytes), Some(10));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_and_rounds_open_and_continue() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive("format-6.tar.xz").await?;
    opened.has_the_listed_rounds().await?;
    opened.has_retired(&["spare/2", "rolled/2", "rolled/3"]).await?;
    serves_every_list(&opened).await?;
    keeps_its_founding_and_its_revocation(&opened).await?;
    continues_its_series(&opened).await?;

    let client = opened.cluster.client()?;
    let half = client.get_round("open/half").await?.uid;
    client.publish(half, "w1", text_pairs("vertex-", 100..200, |k| k + 1)).await?;
    opened.has_values("open/half", &text_pairs("vertex-", 0..200, |k| k + 1)).await?;
    opened.passed().await
}
