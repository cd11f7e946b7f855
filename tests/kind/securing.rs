//! TLS and access control, installed by the charts.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, from_value, json};
use silhouette_client::{Client, Mode, RoundSpec};
use silhouette_harness::{rounds::check_answers, traffic::Traffic, waiting::within};
use silhouette_tests::{
    kind::{Job, NAME, Sandbox, condition, helm, install_definitions, install_operator},
    kubernetes::TIME_LIMIT,
};
use silhouette_tls::{Authority, Identity};

const WORKERS: usize = 4;

const ACCESS: &str =
    r#"access=[{"serviceAccount":{"name":"worker"},"role":"Worker","worker":"w{completion}","rounds":["levels-*"]}]"#;

#[tokio::test]
async fn workers_publish_over_tls_with_nothing_but_the_token_of_their_pod() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    let flags = ["--set", "tls.mode=Managed", "--set-json", ACCESS, "--wait", "--timeout", "10m"];
    sandbox.apply(3, &flags).await?;
    sandbox.settled(3).await?;
    sandbox.until_reported("Encrypted", "TlsOnly", "every connection").await?;
    helm(&["test", NAME, "--namespace", sandbox.name(), "--timeout", "5m"]).await.context("helm test over TLS")?;

    sandbox.kubectl(&["create", "serviceaccount", "worker"]).await?;
    let count = WORKERS.to_string();
    let start = ["silhouettectl", "round", "start", "levels-1", "--workers", &count];
    sandbox.kubectl(&[&["exec", "demo-0", "--"], &start[..]].concat()).await.context("from a node's pod")?;
    let pairs: Vec<_> =
        (0..WORKERS).map(|worker| (worker.to_string(), format!("vertex-{worker}\t{worker}\n"))).collect();
    let (worker, input) = ("w$(JOB_COMPLETION_INDEX)", "/input/$(JOB_COMPLETION_INDEX)");
    let publish = ["round", "publish", "levels-1", "--worker", worker, "--from", input];
    let job = Job::start_as(&sandbox, Some("worker"), "workers", WORKERS, &publish, &pairs).await?;
    job.succeeds().await.context("publishing")?;
    let read = ["round", "get", "levels-1", "vertex-3", "--expect", "3"];
    Job::start_as(&sandbox, Some("worker"), "readers", 1, &read, &[]).await?.succeeds().await.context("reading")?;

    let impostor = ["round", "publish", "levels-1", "--worker", "w1", "--from", input];
    let intruder = ["round", "start", "others-1", "--workers", "1"];
    for (job, command, why) in
        [("impostor", &impostor[..], "may publish as w0"), ("intruder", &intruder, "may not use round")]
    {
        let outcome = Job::start_as(&sandbox, Some("worker"), job, 1, command, &pairs).await?.succeeds().await;
        let log = sandbox.kubectl(&["logs", &format!("job/{job}")]).await?;
        ensure!(outcome.is_err() && log.contains(why), "{job}: {log}");
    }
    let stranger = sandbox.client_as("stranger").await?.endpoints(sandbox.services()).build()?;
    for (client, why) in [(stranger, "has no rights"), (sandbox.reader()?, "TLS")] {
        let refused = round(&client, "levels-2", "w0").await;
        ensure!(format!("{refused:?}").contains(why), "{refused:?}");
    }
    sandbox.passed().await
}

/// The chart's value that lets the service accounts `w0`, `w1`, and so on publish under their names, and `administrator`
/// inspect the nodes.
pub(crate) fn workers(count: usize) -> String {
    let rule = |name| json!({ "serviceAccount": { "name": name }, "role": "Worker", "worker": name });
    let administrator = json!({ "serviceAccount": { "name": "administrator" }, "role": "Administrator" });
    format!("access={}", (0..count).map(|number| rule(format!("w{number}"))).chain([administrator]).collect::<Value>())
}

/// Publishes one pair as a worker, and looks it up.
pub(crate) async fn round(client: &Client, id: &str, worker: &str) -> Result<()> {
    let pairs = vec![(b"vertex-17".to_vec(), b"3".to_vec())];
    let uid = client.start_round(id, &RoundSpec::for_workers(1)).await?.uid;
    client.publish(uid, worker, pairs.clone()).await?;
    client.wait(uid).await?;
    check_answers(client, uid, &pairs, Mode::Pir).await
}

/// Keeps the clients' file of authorities current, as a mounted ConfigMap is, until it no longer has this one.
async fn until_distrusted(sandbox: &Sandbox, authority: &str) -> Result<()> {
    within(TIME_LIMIT, "the authority is replaced", async || {
        ensure!(!fs::read_to_string(sandbox.trust().await?)?.contains(authority.trim()), "clients still trust it");
        Ok(())
    })
    .await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_cluster_enables_tls_rotates_its_authority_under_load_and_disables_tls() -> Result<()> {
    const WORKERS: usize = 16;
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    ensure!(sandbox.get("secret/demo-tls").await.is_err(), "a cluster without TLS has certificates");
    let exposed = sandbox.apply(3, &["--set", "tls.mode=Managed,loadBalancer.enabled=true"]).await;
    ensure!(format!("{exposed:?}").contains("still accepts plaintext"), "{exposed:?}");
    let first = sandbox.publish("plaintext").await?;
    sandbox.apply(3, &["--set", "tls.mode=Managed,tls.clientGraceSeconds=0", "--set-json", &workers(WORKERS)]).await?;
    sandbox.until_reported("Encrypted", "TlsOnly", "every connection").await?;
    sandbox.settled(3).await?;

    let mut clients = Vec::new();
    for number in 0..WORKERS {
        clients.push(sandbox.client_as(&format!("w{number}")).await?.endpoints(sandbox.services()).build()?);
    }
    let (pods, authority) = (sandbox.pods().await?, sandbox.plugin(&["ca", NAME]).await?);
    let traffic = Traffic::of_clients(clients.clone(), clients[0].clone());
    sandbox.plugin(&["rotate-ca", NAME]).await?;
    until_distrusted(&sandbox, &authority).await?;
    let administrator = sandbox.client_as("administrator").await?.endpoints(sandbox.services()).build()?;
    within(TIME_LIMIT, "every node has dropped the old authority", async || {
        for (node, status) in administrator.cluster().statuses().await {
            ensure!(status?.message.tls.is_some_and(|tls| tls.authorities.len() == 1), "{node} still trusts it");
        }
        Ok(())
    })
    .await?;
    let newcomer = sandbox.client_as("w0").await?.endpoints(sandbox.services()).build()?;
    round(&newcomer, "rotated", "w0").await?;
    traffic.end(&newcomer).await?;
    ensure!(sandbox.pods().await? == pods, "pods were replaced");

    sandbox.install(3).await.context("back to plaintext")?;
    sandbox.answers(&first).await?;
    sandbox.passed().await
}

/// Writes a certificate of a new authority to a Secret, and returns that authority.
async fn issue(sandbox: &Sandbox, secret: &Value, uri: &str, hosts: &[String]) -> Result<String> {
    const VALID: Duration = Duration::from_hours(90 * 24);
    let identity = Identity::from_uri(uri).context("the URI names no identity")?;
    let ca = Authority::create(&identity.cluster, VALID)?;
    let issued = Authority::read(&ca.certificate, &ca.key)?.issue(&identity, hosts, &Authority::valid_for(VALID))?;
    let data = json!({ "tls.crt": issued.certificate, "tls.key": issued.key.as_str(), "ca.crt": ca.certificate });
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": secret }, "stringData": data });
    sandbox.create(&secret.to_string()).await?;
    Ok(ca.certificate)
}

/// The test issues the certificate in place of cert-manager.
#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_provided_certificate_is_checked_and_then_replaced_by_one_from_cert_manager() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.apply(1, &["--set", "tls.mode=Provided,tls.secretName=own", "--set-json", &workers(1)]).await?;
    let reports = async |part: &str| {
        sandbox.until(part, |cluster| condition(cluster, "Encrypted")["message"].to_string().contains(part)).await
    };
    reports("secret own does not exist yet").await?;
    let hosts = [NAME, "*.demo-headless"].map(|service| format!("{service}.{}.svc", sandbox.name()));
    let uri = |role| format!("spiffe://silhouette/{}.{NAME}/{role}", sandbox.name());
    issue(&sandbox, &json!("own"), &uri("administrator"), &hosts).await?;
    reports("tls.crt must name").await?;
    let provided = issue(&sandbox, &json!("own"), &uri("node"), &hosts).await?;
    sandbox.settled(1).await?;
    let works =
        async |id| round(&sandbox.client_as("w0").await?.endpoint(&sandbox.services()[0]).build()?, id, "w0").await;
    works("provided").await?;
    for command in [&["status", NAME][..], &["report", NAME], &["log-level", NAME, "default"]] {
        sandbox.plugin(command).await.context("with a certificate that lacks 127.0.0.1")?;
    }

    install_definitions(&["certificates"]).await?;
    install_operator(&["--set", "certManager.enabled=true"]).await?;
    let tls = "tls.mode=CertManager,tls.issuerRef.name=internal,tls.clientGraceSeconds=0";
    // The real definition of a Certificate checks these fields.
    let template = json!({
        "subject": { "organizations": ["Example"], "serialNumber": "7" }, "commonName": "demo", "duration": "24h",
        "privateKey": { "algorithm": "RSA", "encoding": "PKCS8" }, "secretTemplate": { "labels": { "team": "a" } },
    });
    let template = format!("tls.certificateTemplate={template}");
    sandbox.apply(1, &["--set", tls, "--set-json", &workers(1), "--set-json", &template]).await?;
    sandbox.wait("certificate/demo", "jsonpath={.spec.issuerRef.name}=internal").await?;
    let request = &sandbox.get("certificate/demo").await?["spec"];
    let hosts: Vec<String> = from_value(request["dnsNames"].clone())?;
    issue(&sandbox, &request["secretName"], request["uris"][0].as_str().context("it has no URI")?, &hosts).await?;
    until_distrusted(&sandbox, &provided).await?;
    sandbox.settled(1).await?;
    works("issued").await?;
    sandbox.passed().await
}
