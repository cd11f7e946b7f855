//! A publisher that is killed, overtaken or short of quota leaves the list in service alone.

use std::fs;

use anyhow::{Context as _, Result, bail, ensure};
use futures::FutureExt as _;
use silhouette_client::{Client, Error, Mode, PublishStep, Reason, Series, lists::SigningKey};
use silhouette_harness::{
    certificates::Certificates, cluster::Cluster, configuration::Configuration, control::Control,
};
use silhouette_tests::system::relay::{Interference, Relay};
use tokio::{runtime::Handle, sync::oneshot, task::block_in_place};

use crate::a_signed_list_cannot_be_forged::domains;

/// The value of the entries in the list that a reader gets. That list must not be marked.
async fn served(series: &Series) -> Result<String> {
    let found = series.get_many(["site1.example"]).mode(Mode::Pir).await?;
    ensure!(!found.edition.possibly_old, "{} is marked", found.edition.round_id);
    Ok(String::from_utf8(found.answers.into_values().remove(0).context("the entry is missing")?)?)
}

/// Holds up all calls from the first of a method on, and reports when that one has arrived.
struct Gate {
    method: &'static str,
    is_closed: bool,
    reached: Option<oneshot::Sender<()>>,
}

impl Interference for Gate {
    fn lets_pass(&mut self, method: &str) -> bool {
        self.is_closed |= method == self.method;
        if let Some(reached) = self.reached.take_if(|_| self.is_closed) {
            reached.send(()).ok();
        }
        !self.is_closed
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_that_is_killed_at_any_step_leaves_a_whole_list_in_service() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let key = SigningKey::generate()?;
    let series = cluster.client()?.series("blocklist").verified_by([key.public_key()])?;
    series.publish_hashed(domains("old")?).sign_with(key.clone()).await?;
    let [key_file, list_file] = ["list.key", "list.csv"].map(|name| cluster.folder().join(name).display().to_string());
    fs::write(&key_file, key.to_pem())?;
    // It is too long for a single message, so it is uploaded as a stream.
    let rows: Vec<_> = (0..20_000).map(|number| format!("site{number}.example,new\n")).collect();
    fs::write(&list_file, rows.concat())?;
    let publish = ["--no-discovery", "series", "publish", "blocklist", "--keys", "domain", "--column", "1,2"];
    let publish = [&publish[..], &["--from", &list_file, "--sign-with", &key_file]].concat();

    let steps =
        ["StartRound", "PublishValues", "DeleteRound", "WatchRound", "GetShape", "DownloadEncoding", "AttachManifest"];
    for method in steps {
        let (reached, is_reached) = oneshot::channel();
        let gate = Gate { method, is_closed: false, reached: Some(reached) };
        let relay = Relay::start(&cluster.endpoints()[0], gate).await?;
        let mut publisher = Control::new(vec![relay.endpoint().to_owned()]).spawn(&publish)?;
        tokio::select! {
            reached = is_reached => reached?,
            status = publisher.wait() => anyhow::bail!("it ended with {} before {method}", status?),
        }
        publisher.kill().await?;
        ensure!(served(&series).await? == "old", "after a kill at {method}");
        ensure!(series.rounds().await?.len() <= 2, "unfinished rounds pile up");
    }
    cluster.control().run(&publish).await?.succeeded()?;
    let rounds = series.rounds().await?;
    ensure!(rounds.len() == 2 && rounds.iter().all(|round| round.hashed_list().is_some()), "{rounds:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_that_is_overtaken_fails_and_changes_nothing() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let series = cluster.client()?.series("blocklist");
    series.publish_hashed(domains("first")?).await?;
    series.publish_hashed(domains("second")?).await?;
    let rollback = series.rollback().map(|outcome| outcome.map(drop)).boxed();
    let quicker = series.publish_hashed(domains("quicker")?).into_future().map(|outcome| outcome.map(drop)).boxed();
    for (change, expected) in [(rollback, "first"), (quicker, "quicker")] {
        let (mut change, mut outcome) = (Some(change), None);
        let slow = series.publish_hashed(domains("slow")?).on_progress(|step| {
            if let Some(change) = change.take_if(|_| step == PublishStep::Encoding) {
                outcome = Some(block_in_place(|| Handle::current().block_on(change)));
            }
        });
        let refusal = slow.await.err().context("both succeed")?;
        outcome.context("nothing has changed meanwhile")??;
        ensure!(refusal.known_reason() == Some(Reason::ListReplaced), "{refusal}");
        // Callers get a node's refusal after a rollback, but not after a quicker publisher.
        if expected == "first" {
            let Error::Refused(refusal) = refusal else { bail!("{refusal:?} is not a refusal") };
            ensure!(refusal.metadata("inService") == Some("blocklist/1"), "{refusal:?}");
        }
        ensure!(served(&series).await? == expected);
        ensure!(series.rounds().await?.iter().all(|round| round.hashed_list().is_some()), "its round is left");
    }
    cluster.passed();
    Ok(())
}

/// A client that may publish lists to a series, whose rounds may take this many bytes together.
pub(crate) async fn publisher_with_quota(
    cluster: &Cluster,
    certificates: &Certificates,
    series: &str,
    bytes: u64,
) -> Result<Client> {
    let arguments = ["--role", "publisher", "--series", series, "--storage", &bytes.to_string()];
    let token = certificates.token(&cluster.control(), "publisher", &arguments).await?;
    Ok(certificates.client(cluster.endpoints()).token_file(token).build()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn without_quota_for_a_third_list_the_spare_one_goes_but_never_the_one_in_service() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let unlimited = cluster.client()?.series("blocklist");
    unlimited.publish_hashed(domains(&"long value ".repeat(20))?).await?;
    unlimited.publish_hashed(domains("second")?).await?;
    let quota = unlimited.rounds().await?.iter().map(|round| round.reserved_bytes).sum();
    let client = publisher_with_quota(&cluster, &certificates, "blocklist", quota).await?;
    let series = client.series("blocklist");

    let published = series.publish_hashed(domains("third")?).await?;
    ensure!(published.deleted == ["blocklist/1"], "{published:?}");
    let warnings = client.take_warnings();
    ensure!(matches!(&warnings[..], [warning] if warning.ends_with("blocklist/1 was deleted first")), "{warnings:?}");
    let refusal = series.publish_hashed(domains(&"long value ".repeat(150))?).await.err().context("it fits")?;
    ensure!(refusal.known_reason() == Some(Reason::MemoryBudgetExceeded), "{refusal}");
    ensure!(served(&unlimited).await? == "third");
    ensure!(series.rollback().await?.restored.id == "blocklist/2", "the spare list went, although that did not help");
    cluster.passed();
    Ok(())
}
