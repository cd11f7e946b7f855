//! The namespace of the example with a public list is deleted and restored, from a backup of all its objects or from the few
//! that the manual says to save.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use kube::ResourceExt as _;
use silhouette_client::{Client, ClientBuilder, lists::SigningKey};
use silhouette_harness::{command::output, waiting::within};
use silhouette_tests::{
    documentation::page::root,
    kind::{ListSource, Sandbox},
    kubernetes::{Backup, TIME_LIMIT, recreate_namespace},
};

use crate::refreshing::apply_example;

const HOSTS: &str = "0.0.0.0 first.example\n0.0.0.0 second.example\n";

/// The example, and what its readers knew before the namespace was lost.
struct Service {
    sandbox: Sandbox,
    source: ListSource,
    key: SigningKey,
    /// One over gRPC, with the first CA, and one at a URL.
    readers: [ClientBuilder; 2],
}

impl Service {
    async fn start() -> Result<Self> {
        let sandbox = Sandbox::new().await?;
        let (source, key) = (ListSource::start(&sandbox, HOSTS)?, SigningKey::generate()?);
        let file = format!("--from-file={}", sandbox.write("signing.key", &key.to_pem())?.display());
        sandbox.kubectl(&["create", "secret", "generic", "blocklist-key", &file]).await?;
        apply_example(&sandbox, &key, &[&format!("url: {}", source.url)]).await?;
        sandbox.settled(1).await?;
        let mirrors = format!("demo-mirror.{}.svc", sandbox.name());
        let readers = [
            Client::builder().ca_certificate(sandbox.trust().await?).endpoint(format!("{mirrors}:7601")),
            Client::builder().endpoint(format!("http://{mirrors}:7604/")),
        ];
        let service = Self { sandbox, source, key, readers };
        service.until_listed([true, true, false]).await?;
        Ok(service)
    }

    /// Waits until the list is fresh, and both readers get these verdicts.
    async fn until_listed(&self, expected: [bool; 3]) -> Result<()> {
        self.sandbox.settled(1).await?;
        self.sandbox.until_reported("ListsFresh", "Fresh", "").await?;
        for reader in &self.readers {
            let series = reader.clone().build()?.series("blocklist").verified_by([self.key.public_key()])?;
            within(TIME_LIMIT, &format!("the verdicts are {expected:?}"), async || {
                let found = series.get_many(["first.example", "second.example", "absent.example"]).await?;
                ensure!(found.edition.verified && found.matched.iter().map(Option::is_some).eq(expected), "{found:?}");
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    async fn lose_namespace(&self) -> Result<()> {
        recreate_namespace(self.sandbox.kubernetes(), self.sandbox.name()).await
    }

    /// Checks that readers get right verdicts, that an edit reaches them, and that no object is left without an owner.
    async fn works_again(self) -> Result<()> {
        self.until_listed([true, true, false]).await?;
        apply_example(&self.sandbox, &self.key, &[&format!("url: {}", self.source.url), "allow: [second.example]"])
            .await?;
        self.until_listed([true, false, false]).await?;
        let objects = Backup::of(self.sandbox.kubernetes(), self.sandbox.name()).await?;
        let without_owner = objects.names(|object| object.owner_references().is_empty());
        ensure!(without_owner == ["Secret/demo-ca", "Secret/demo-operator-key"], "{without_owner:?} have no owner");
        self.sandbox.passed().await
    }
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_namespace_that_is_restored_without_owners_and_volumes_serves_its_old_readers() -> Result<()> {
    let service = Service::start().await?;
    let (kubernetes, namespace) = (service.sandbox.kubernetes(), service.sandbox.name());
    let backup = Backup::of(kubernetes, namespace).await?;
    service.lose_namespace().await?;
    backup.restore(kubernetes, namespace).await?;
    service.works_again().await
}

/// Runs the block of commands in the manual that contains `part`, in the sandbox's namespace and folder.
async fn follow_manual(sandbox: &Sandbox, part: &str) -> Result<()> {
    let page = std::fs::read_to_string(root().join("docs/operating/kubernetes-changes.md"))?;
    let mut blocks = page.split("```sh\n").skip(1).filter_map(|rest| Some(rest.split_once("```")?.0));
    let block = blocks.find(|block| block.contains(part)).context("the manual has no such commands")?;
    let script = format!("kubectl() {{ command kubectl --namespace {} \"$@\"; }}\n{block}", sandbox.name());
    let script = sandbox.write("manual.sh", &script)?;
    let mut shell = Command::new("sh");
    shell.arg("-e").arg(&script).current_dir(script.with_file_name(""));
    let outcome = output(shell, "").await?;
    ensure!(outcome.status.success(), "{block}{}", String::from_utf8_lossy(&outcome.stderr));
    Ok(())
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_list_that_is_backed_up_and_restored_as_the_manual_says_serves_its_old_readers() -> Result<()> {
    let service = Service::start().await?;
    follow_manual(&service.sandbox, "> secrets.json").await?;
    service.sandbox.kubectl(&["delete", "secret", "blocklist-key"]).await?;
    let incomplete = follow_manual(&service.sandbox, "> secrets.json").await;
    ensure!(incomplete.is_err(), "a backup without the signing key has replaced the whole one");
    service.lose_namespace().await?;
    // The manifest that the example was applied from.
    let manifest = service.sandbox.write("demo.yaml", "")?;
    std::fs::copy(manifest.with_file_name("example.yaml"), &manifest)?;
    follow_manual(&service.sandbox, "-f secrets.json").await?;
    service.works_again().await
}
