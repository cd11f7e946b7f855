//! Nodes and callers use the certificates of a company's authority, and no renewal locks them out.

use std::{fs, path::Path, time::SystemTime};

use anyhow::{Context as _, Result, ensure};
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use silhouette_client::{Client, Mode, RoundSpec};
use silhouette_harness::{
    certificates::all_report,
    cluster::with_certificate,
    rounds::{check_answers, published_by},
    waiting::eventually,
};
use silhouette_tls::Certificate;

use super::company::{ACCESS, Authority, Company, DAY, request, request_of};

const WORKER: &str = "spiffe://corp.example/workers/a";

fn client(company: &Company, index: usize, directory: &Path) -> Result<Client> {
    let client = Client::builder().endpoint(company.cluster.endpoints().remove(index)).discover_members(false);
    Ok(with_certificate(client, directory).build()?)
}

/// Waits until a caller is refused by the first node, and returns the message.
async fn refusal(company: &Company, directory: &Path) -> Result<String> {
    eventually("the caller is refused", async || {
        let error = client(company, 0, directory)?.list_rounds().await.err().context("it is let in")?;
        ensure!(error.reason() == "UNAUTHENTICATED", "{error}");
        Ok(error.to_string())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_and_callers_are_named_by_hosts_and_foreign_uris() -> Result<()> {
    let company = Company::unstarted(3)?.start().await?;
    let worker = company.holder("worker", &company.issuing, &request(&[WORKER, "laptop.corp.example"])?)?;
    let worker = client(&company, company.cluster.follower().await?, &worker)?;
    let (uid, pairs) = published_by(&worker, "levels-1", &RoundSpec::for_workers(1), 1).await?;
    check_answers(&worker, uid, &pairs[..2].to_vec(), Mode::Download).await?;

    // Its second grant counts, too, but only for the rounds of that grant.
    worker.delete_round(worker.start_round("scratch-1", &RoundSpec::for_workers(1)).await?.uid).await?;
    let error = worker.delete_round(uid).await.err().context("it deletes a round outside its grant")?;
    ensure!(error.reason() == "ROUND_NOT_FOUND", "{error}");

    for names in [
        &["a.b.nodes.corp.example"][..],
        &["spiffe://corp.example/workers/a/b"],
        &["spiffe://silhouette/green/reader", "x.nodes.corp.example"],
    ] {
        let stranger = company.holder("stranger", &company.issuing, &request(names)?)?;
        let message = refusal(&company, &stranger).await?;
        ensure!(message.contains("no grant in access.yaml fits") && message.contains(names[0]), "{message}");
    }
    // There is another warning until every member has stored the round.
    eventually("certificates of a day cause no warning", async || {
        let status = company.cluster.control().run(&["cluster", "status"]).await?;
        ensure!(status.code == 0 && !status.stdout.contains("warning"), "{status:?}");
        Ok(())
    })
    .await?;
    company.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_are_shown_a_certificate_of_their_own() -> Result<()> {
    let (company, public) = (Company::unstarted(3)?, Authority::root("Public Root")?);
    for node in company.cluster.nodes() {
        let mut request = request(&[&node.addresses().client.ip().to_string()])?;
        request.extended_key_usages = vec![ServerAuth];
        public.issue(&request, &company.directory(node.name()).join("clients"))?;
    }
    let worker = company.holder("worker", &company.issuing, &request(&[WORKER])?)?;
    for directory in [&worker, &company.directory("administrator")] {
        fs::write(directory.join("ca.crt"), &public.certificate)?;
    }
    let company = company.start().await?;
    // The follower forwards to the leader's address for clients, and must find a node there.
    let worker = client(&company, company.cluster.follower().await?, &worker)?;
    published_by(&worker, "forwarded", &RoundSpec::for_workers(1), 1).await?;
    company.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn revocation_lists_and_revoked_intermediates_take_effect() -> Result<()> {
    let company = Company::unstarted(1)?.start().await?;
    let node = company.directory("node1");
    let intermediate = |name| company.root.intermediate(name, SystemTime::now() + DAY);
    let (by_fingerprint, by_list, listed) = (intermediate("Branch 1")?, intermediate("Branch 2")?, request(&[WORKER])?);
    let below = by_list.intermediate("Office", SystemTime::now() + DAY)?;
    let callers = [
        company.holder("a", &by_fingerprint, &request(&[WORKER])?)?,
        company.holder("b", &below, &request(&[WORKER])?)?,
        company.holder("c", &company.issuing, &listed)?,
    ];
    let fingerprint = Certificate::read_all("it", by_fingerprint.certificate.as_bytes())?.swap_remove(0).fingerprint;
    // With both intermediates in ca.crt, the caller need not show the revoked one.
    let bundle = [&*company.root.certificate, &by_list.certificate, &below.certificate].concat();
    fs::write(node.join("ca.crt"), &bundle)?;
    all_report(&company.cluster, "it has the bundle", |tls| tls.authorities.len() == 3).await?;
    let changes = [
        ("access.yaml", ACCESS.replace("revoked: []", &format!("revoked: [{fingerprint}]"))),
        ("ca.crt", bundle + &company.root.revoke(by_list.serial.clone())?),
        ("crl.pem", company.issuing.revoke(listed.serial_number.context("it has one")?)?),
    ];
    for (caller, (file, content)) in callers.iter().zip(changes) {
        client(&company, 0, caller)?.list_rounds().await.with_context(|| format!("before {file} changes"))?;
        fs::write(node.join(file), content)?;
        ensure!(refusal(&company, caller).await?.contains("the certificate was revoked"), "by {file}");
    }
    fs::write(node.join("typo.crl"), &company.root.certificate)?;
    all_report(&company.cluster, "the list is refused", |tls| tls.problem.contains("typo.crl contains no revocation"))
        .await?;
    company.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_keeps_its_files_if_the_new_ones_would_lock_clients_out() -> Result<()> {
    let company = Company::unstarted(1)?.start().await?;
    let (node, now) = (company.cluster.node(0), SystemTime::now());
    let expired = company.root.intermediate("Last Year", now - DAY)?;
    let [mut for_clients, mut never, mut early] = [request_of(node)?, request_of(node)?, request_of(node)?];
    for_clients.extended_key_usages = vec![ClientAuth];
    never.not_after = (now - DAY).into();
    early.not_before = (now - 2 * DAY).into();
    for (issuer, request, problem) in [
        (&company.issuing, for_clients, "tls.crt must allow both server and client authentication"),
        (&company.issuing, request(&["node1.nodes.corp.example"])?, "which this node advertises"),
        (&company.issuing, never, "tls.crt is never valid"),
        (&expired, early, "the intermediate \"Last Year\" of tls.crt expired at"),
    ] {
        company.holder("node1", issuer, &request)?;
        // Each look at the status is a new client.
        all_report(&company.cluster, problem, |tls| tls.problem.contains(problem)).await?;
        ensure!(node.metric("silhouette_tls_reload_failed").await? > 0.0, "{problem}");
    }
    company.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_end_of_an_intermediate_is_reported_and_does_not_keep_a_node_from_starting() -> Result<()> {
    let mut company = Company::unstarted(1)?.start().await?;
    let now = SystemTime::now();
    let mut request = request_of(company.cluster.node(0))?;
    (request.not_before, request.not_after) = ((now - 2 * DAY).into(), (now + 365 * DAY).into());
    company.holder("node1", &company.root.intermediate("Ending", now + DAY)?, &request)?;
    eventually("the status warns", async || {
        let status = company.cluster.control().run(&["cluster", "status"]).await?;
        ensure!(status.stdout.contains("the intermediate \"Ending\" of tls.crt expires at"), "{status:?}");
        Ok(())
    })
    .await?;
    let node = company.cluster.node(0);
    let expires = node.metric("silhouette_tls_certificate_expiry_timestamp_seconds").await?;
    ensure!(expires <= (now + DAY).duration_since(SystemTime::UNIX_EPOCH)?.as_secs_f64(), "{expires}");
    ensure!(node.metric("silhouette_tls_chain_remaining_ratio").await? < 0.01, "a day of a year is left");

    company.cluster.node_mut(0).kill()?;
    company.holder("node1", &company.root.intermediate("Ended", now - DAY)?, &request)?;
    company.cluster.node_mut(0).start().await?;
    let refused = company.cluster.control().run(&["round", "list", "--timeout", "10s"]).await?;
    ensure!(refused.stderr.contains("the intermediate \"Ended\" of the node's certificate expired at"), "{refused:?}");
    company.holder("node1", &company.issuing, &request)?;
    all_report(&company.cluster, "it has a valid chain again", |tls| tls.problem.is_empty()).await?;
    company.cluster.passed();
    Ok(())
}
