//! `silhouettectl certificates` and `token` revoke and rotate in a running cluster.
//!
//! The nodes read copies of their directories, so that a change reaches them only through the cluster, or when a test
//! delivers it.

use std::{fs, path::PathBuf};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{
    certificates::{Certificates, all_report},
    cluster::Cluster,
    configuration::Configuration,
    control::{Control, Outcome},
    waiting::eventually,
    wire,
};
use silhouette_proto::v1::{self, mirroring_client::MirroringClient};
use silhouette_tls::{Authority, ClientFiles};

/// A cluster, and the folder of its certificates.
struct Site {
    cluster: Cluster,
    certificates: Certificates,
}

impl Site {
    async fn new(size: usize) -> Result<Self> {
        let cluster = Cluster::unstarted(size, Configuration::short_times())?;
        let mut site = Self { certificates: Certificates::create(&cluster).await?, cluster };
        for index in 0..size {
            let name = site.cluster.node(index).name().to_owned();
            let directory = site.copy(&name, &format!("{name}-tls"))?.display().to_string();
            let configuration = site.certificates.configuration(Configuration::short_times(), &name);
            let configuration = configuration.set("tls.directory", directory.into()).set("name", name.into());
            site.cluster.node(index).configure(&configuration)?;
        }
        site.cluster.start_all().await?;
        site.cluster.call_with(Some(site.certificates.path("node1")));
        let (cluster_id, initial_members) = ("blue".to_owned(), u32::try_from(size)?);
        let request = v1::BootstrapRequest { cluster_id, initial_members, ..v1::BootstrapRequest::default() };
        site.cluster.node(0).wire()?.cluster.bootstrap(request).await?;
        site.run("cluster create --cluster-id blue", Some("administrator")).await?.succeeded()?;
        site.cluster.all_ready().await?;
        Ok(site)
    }

    /// Copies a holder's directory out of the folder.
    fn copy(&self, name: &str, to: &str) -> Result<PathBuf> {
        let copy = self.cluster.folder().join(to);
        fs::create_dir_all(&copy)?;
        for file in fs::read_dir(self.certificates.path(name))? {
            let file = file?;
            fs::copy(file.path(), copy.join(file.file_name()))?;
        }
        Ok(copy)
    }

    fn deliver(&self, nodes: &[&str]) -> Result<()> {
        nodes.iter().try_for_each(|node| self.copy(node, &format!("{node}-tls")).map(drop))
    }

    /// Runs a command with the certificate of a directory in the folder, or of one at a full path.
    async fn run(&self, command: &str, holder: Option<&str>) -> Result<Outcome> {
        let control = self.cluster.control().with_certificate(holder.map(|holder| self.certificates.path(holder)));
        control.run(&command.split(' ').collect::<Vec<_>>()).await
    }

    /// Runs a command with the folder, and without credentials.
    async fn manage(&self, command: &str) -> Result<Outcome> {
        self.run(&format!("{command} --dir {}", self.certificates.path("").display()), None).await
    }

    /// Whether each running node accepts the certificate in a directory.
    async fn accepted(&self, directory: PathBuf) -> Result<Vec<bool>> {
        let mut accepted = Vec::new();
        for node in self.cluster.nodes().iter().filter(|node| node.is_up()) {
            let control = Control::new(vec![node.addresses().client.to_string()]);
            let control = control.with_certificate(Some(directory.clone()));
            let outcome = control.run(&["round", "list", "--no-discovery"]).await?;
            ensure!(outcome.code == 0 || outcome.stderr.contains("revoked"), "{outcome:?}");
            accepted.push(outcome.code == 0);
        }
        Ok(accepted)
    }

    /// Issues a worker's certificate, and renews it, and removes the record of both. Returns a copy of the first.
    async fn unrecorded_copy(&self) -> Result<PathBuf> {
        self.manage("certificates create --client worker/gone --valid-for 20m").await?.succeeded()?;
        let laptop = self.copy("worker-gone", "laptop")?;
        self.manage("certificates create").await?.succeeded()?;
        fs::remove_file(self.certificates.path("issued.jsonl"))?;
        Ok(laptop)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_holder_is_refused_by_every_node_until_it_gets_a_replacement() -> Result<()> {
    let mut site = Site::new(3).await?;
    let laptop = site.unrecorded_copy().await?;
    let present = site.certificates.path("worker-gone");
    ensure!(site.accepted(laptop.clone()).await? == [true; 3], "the copy does not work to begin with");
    let away = site.cluster.follower().await?;
    site.cluster.node_mut(away).stop().await?;

    let revoked = site.manage("certificates revoke worker-gone").await?;
    let warning = format!("node {} did not answer", site.cluster.node(away).addresses().client);
    ensure!(revoked.code == 0 && revoked.stderr.contains(&warning), "{revoked:?}");
    ensure!(revoked.stderr.matches("warning").count() == 1, "{revoked:?}");
    ensure!(site.accepted(laptop.clone()).await? == [false; 2] && site.accepted(present.clone()).await? == [false; 2]);

    site.cluster.node_mut(away).start().await?;
    site.cluster.all_ready().await?;
    let repeated = site.manage("certificates revoke worker-gone --error-unchanged").await?;
    ensure!(repeated.code == 3 && !repeated.stderr.contains("warning"), "{repeated:?}");
    site.manage("certificates create --client worker/gone").await?.succeeded()?;
    ensure!(site.accepted(laptop).await? == [false; 3] && site.accepted(present).await? == [true; 3]);
    site.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn offline_the_file_revokes_and_the_cluster_follows_once_it_is_resent() -> Result<()> {
    let site = Site::new(1).await?;
    let laptop = site.unrecorded_copy().await?;
    let present = site.certificates.path("worker-gone");
    let revoked = site.manage("certificates revoke worker-gone --offline").await?;
    ensure!(revoked.code == 0 && revoked.stderr.contains("holds only on those that have it"), "{revoked:?}");
    ensure!(site.accepted(laptop.clone()).await? == [true], "the node has not got the file yet");
    site.deliver(&["node1"])?;
    eventually("the node refuses the recorded certificate", async || {
        ensure!(site.accepted(present.clone()).await? == [false]);
        Ok(())
    })
    .await?;
    ensure!(site.accepted(laptop.clone()).await? == [false], "the file does not cover the unrecorded certificate");

    site.manage("certificates create worker-gone").await?.succeeded()?;
    site.manage("certificates revoke --resend").await?.succeeded()?;
    all_report(&site.cluster, "it has applied the revocation", |tls| tls.revocations > 0).await?;
    ensure!(site.accepted(laptop).await? == [false] && site.accepted(present).await? == [true]);
    site.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_administrator_can_revoke_its_own_certificate_and_go_on() -> Result<()> {
    let site = Site::new(1).await?;
    let lost = site.copy("administrator", "lost")?;
    let revoked = site.manage("certificates revoke administrator --yes").await?;
    ensure!(revoked.code == 0 && !revoked.stderr.contains("did not answer"), "{revoked:?}");
    ensure!(site.accepted(lost.clone()).await? == [false]);

    let token = site.certificates.token(&site.cluster.control(), "reader", &["--role", "reader"]).await?;
    let locked_out = site.manage(&format!("token revoke {}", token.display())).await?;
    ensure!(locked_out.code == 1 && locked_out.stderr.contains("create --client administrator"), "{locked_out:?}");
    site.manage("certificates create --client administrator").await?.succeeded()?;
    site.manage("certificates revoke --resend").await?.succeeded()?;
    let list = site.run(&format!("round list --token-file {}", token.display()), Some("administrator")).await?;
    ensure!(list.stderr.contains("the token was revoked") && site.accepted(lost).await? == [false], "{list:?}");
    site.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_is_revoked_without_a_folder() -> Result<()> {
    let site = Site::new(1).await?;
    let control = site.cluster.control();
    let reader = site.certificates.token(&control, "reader", &["--role", "reader"]).await?;
    let operator = site.certificates.token(&control, "operator", &["--role", "operator"]).await?;
    let [reader, operator, authority] =
        [reader, operator, site.certificates.path("ca.crt")].map(|file| file.display().to_string());
    let list = format!("round list --cacert {authority} --token-file {reader}");
    site.run(&list, None).await?.succeeded()?;
    let revoked =
        site.run(&format!("token revoke {reader} --cacert {authority} --token-file {operator}"), None).await?;
    ensure!(revoked.code == 0 && revoked.stderr.contains("no file was changed"), "{revoked:?}");
    ensure!(site.run(&list, None).await?.stderr.contains("the token was revoked"));
    site.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_keeps_a_corporate_root_and_does_not_wait_for_a_revoked_node() -> Result<()> {
    let mut site = Site::new(3).await?;
    let read = |site: &Site, name: &str| fs::read_to_string(site.certificates.path(name));
    let corporate = Authority::create(&"corp".parse().ok().context("a name")?, std::time::Duration::from_hours(1))?;
    fs::write(site.certificates.path("ca.crt"), read(&site, "ca.crt")? + &corporate.certificate)?;
    let (key, certificate) = (read(&site, "ca.key")?, read(&site, "node3/tls.crt")?);
    let revoked = site.manage("certificates revoke node3 --yes").await?;
    ensure!(revoked.code == 0 && revoked.stderr.contains("is revoked, but is still member"), "{revoked:?}");

    for step in ["trust", "issue", "finish"] {
        let rotated = eventually(step, async || {
            let rotated = site.manage("certificates rotate").await?;
            ensure!(rotated.code == 0, "{rotated:?}");
            Ok(rotated.stdout)
        });
        ensure!(rotated.await? == format!("authority rotated: {step}\n"));
        site.deliver(&["node1", "node2"])?;
        // The second step meets the revoked node running, and the third one finds it gone.
        if step == "issue" {
            site.cluster.node_mut(2).kill()?;
        }
    }
    ensure!(read(&site, "ca.key")? != key && read(&site, "node3/tls.crt")? == certificate);
    ensure!(read(&site, "node1/ca.crt")?.contains(&corporate.certificate), "the corporate root is gone");

    site.manage("certificates create node3").await?.succeeded()?;
    site.deliver(&["node3"])?;
    site.cluster.node_mut(2).start().await?;
    all_report(&site.cluster, "it trusts two authorities", |tls| tls.authorities.len() == 2 && !tls.revoked).await?;
    site.cluster.all_ready().await?;
    site.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_without_a_role_gains_none_by_a_new_certificate() -> Result<()> {
    let site = Site::new(1).await?;
    let may_call = async || {
        let own = site.certificates.path("mirror-lists.example");
        let (authorities, own) = (own.join("ca.crt"), Some((own.join("tls.crt"), own.join("tls.key"))));
        let files = ClientFiles { authorities, own, server_name: None };
        let node = wire::connect_as(&site.cluster.endpoints()[0], Some(files))?.channel;
        anyhow::Ok(
            MirroringClient::new(node)
                .get_catalogue(crate::mirrors_serve_what_the_cluster_confirms::catalogue_of("*"))
                .await
                .is_ok(),
        )
    };
    site.manage("certificates create --mirror lists.example").await?.succeeded()?;
    ensure!(may_call().await?);
    let refused = site.manage("certificates create --mirror lists.example --no-role").await?;
    ensure!(refused.code == 2 && refused.stderr.contains("revoke mirror-lists.example"), "{refused:?}");
    site.manage("certificates revoke mirror-lists.example").await?.succeeded()?;
    for flags in ["lists.example --no-role", "lists.example,eu.lists.example"] {
        let created = site.manage(&format!("certificates create --mirror {flags}")).await?;
        let row = created.stdout.lines().find(|row| row.starts_with("mirror-")).context("the mirror is not listed")?;
        ensure!(row.split_whitespace().nth(1) == Some("<none>") && !row.contains("revoked"), "{created:?}");
        ensure!(!may_call().await?, "the certificate has a role after --mirror {flags}");
    }
    site.cluster.passed();
    Ok(())
}
