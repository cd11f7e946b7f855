//! A name in a company's certificate means the same in grants, revocations and the audit log.

use std::{fs, path::Path, time::SystemTime};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, RoundSpec};
use silhouette_harness::{
    certificates::Certificates, cluster::with_certificate, configuration::Configuration, control::Control,
    rounds::published_by, waiting::eventually,
};
use silhouette_tls::Revocation;

use super::company::{ACCESS, Authority, Company, request};

/// Adds a grant to the rules of all nodes.
fn grant(company: &Company, rule: &str) -> Result<()> {
    let rules = ACCESS.replace("grants:\n", &format!("grants:\n  - {rule}\n"));
    let mut files = company.cluster.nodes().iter().map(|node| company.directory(node.name()).join("access.yaml"));
    Ok(files.try_for_each(|file| fs::write(file, &rules))?)
}

fn client(company: &Company, directory: &Path) -> Result<Client> {
    Ok(with_certificate(Client::builder().endpoints(company.cluster.endpoints()), directory).build()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_the_name_in_the_audit_log_locks_the_caller_out() -> Result<()> {
    let company = Company::unstarted(1)?;
    grant(&company, "{host: '*.admins.corp.example', role: coordinator}")?;
    let company = company.start().await?;
    let names = request(&["laptop-17.corp.example", "bob.admins.corp.example"])?;
    let bob = client(&company, &company.holder("bob", &company.issuing, &names)?)?;
    let round = bob.start_round("payroll", &RoundSpec::for_workers(1)).await?;
    eventually("the audit log names the caller", async || {
        ensure!(company.cluster.node(0).log()?.contains(r#""caller":"bob.admins.corp.example""#), "it does not");
        Ok(())
    })
    .await?;

    let entry = Revocation::Holder { name: "bob.admins.corp.example".to_owned(), until: SystemTime::now() };
    company.cluster.client()?.cluster().revoke(&[entry.to_string()]).await?;
    let refusal = bob.delete_round(round.uid).await.err().context("he has deleted a round")?;
    ensure!(refusal.reason() == "UNAUTHENTICATED", "{refusal}");
    company.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_a_grant_spells_out_is_not_treated_as_a_node() -> Result<()> {
    let company = Company::unstarted(1)?;
    grant(&company, "{host: reports.nodes.corp.example, role: reader, rounds: ['levels-*']}")?;
    let company = company.start().await?;
    let reports = company.holder("reports", &company.issuing, &request(&["reports.nodes.corp.example"])?)?;
    let round = company.cluster.client()?.start_round("payroll", &RoundSpec::for_workers(1)).await?;
    let refusal = client(&company, &reports)?.delete_round(round.uid).await.err().context("it has deleted a round")?;
    ensure!(refusal.reason() == "FORBIDDEN", "{refusal}");
    company.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_that_spells_out_a_member_does_not_demote_it() -> Result<()> {
    let mut company = Company::unstarted(3)?.start().await?;
    grant(&company, "{host: node2.nodes.corp.example, role: reader}")?;
    // With the new rules and new connections, and so that a majority needs the second node.
    for index in 0..3 {
        company.cluster.node_mut(index).kill()?;
    }
    for index in 0..2 {
        company.cluster.node_mut(index).start().await?;
    }
    let worker = company.holder("worker", &company.issuing, &request(&["spiffe://corp.example/workers/0"])?)?;
    published_by(&client(&company, &worker)?, "later", &RoundSpec::for_workers(1), 1).await?;
    company.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_name_reaches_the_rules_that_outlast_the_cluster() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let control = cluster.control();
    certificates.change_access(&control, "grants: []", "grants: [{host: '*.corp.example', role: reader}]").await?;
    for (name, is_known) in [("bob.corp.example", true), ("bob.crop.example", false)] {
        let entry = Revocation::Holder { name: name.to_owned(), until: SystemTime::now() }.to_string();
        let outcome = certificates.run(&control, &["revoke", &entry, "--yes"]).await?;
        ensure!(outcome.code == 0 && outcome.stderr.contains("fits no rule") != is_known, "{outcome:?}");
        for file in ["access.yaml", "node1/access.yaml"] {
            ensure!(fs::read_to_string(certificates.path(file))?.contains(&entry), "{file} lacks {entry}");
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_that_ask_for_the_public_name_get_a_certificate_that_their_system_trusts() -> Result<()> {
    let (mut cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let (root, roots) = (Authority::root("Public Root")?, certificates.path("system.pem"));
    fs::write(&roots, &root.certificate)?;
    root.issue(&request(&["silhouette.example"])?, &certificates.path("node1/clients"))?;
    // A running node would refuse it, since it lacks the IP address that the node advertises.
    cluster.node_mut(0).kill()?;
    cluster.node_mut(0).start().await?;
    let token = certificates.token(&cluster.control(), "reader", &["--role", "reader"]).await?;
    let list = async |trust: &[&str], name: &str, system: &Path| {
        let flags = ["round", "list", "--timeout=2s", "--server-name", name, "--token-file", &token.to_string_lossy()];
        let control = Control::new(cluster.endpoints()).with_variable("SSL_CERT_FILE", system);
        control.run(&[&flags, trust].concat()).await?.succeeded()
    };
    eventually("the node has the certificate", async || list(&["--system-ca"], "silhouette.example", &roots).await)
        .await?;
    let own = certificates.path("ca.crt");
    list(&["--cacert", &own.to_string_lossy()], "node1", &roots)
        .await
        .context("the cluster's own CA no longer works")?;
    ensure!(list(&["--system-ca"], "silhouette.example", &own).await.is_err(), "any CA is trusted");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_certificate_for_clients_may_replace_the_nodes_own_for_its_address() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let (root, trusted) = (Authority::root("Public Root")?, certificates.path("public.crt"));
    fs::write(&trusted, &root.certificate)?;
    root.issue(
        &request(&[&cluster.node(0).addresses().client.ip().to_string()])?,
        &certificates.path("node1/clients"),
    )?;
    let token = certificates.token(&cluster.control(), "reader", &["--role", "reader"]).await?;
    let client = Client::builder().endpoints(cluster.endpoints()).ca_certificate(trusted).token_file(token).build()?;
    eventually("the node shows it", async || Ok(client.list_rounds().await?)).await?;
    cluster.passed();
    Ok(())
}
