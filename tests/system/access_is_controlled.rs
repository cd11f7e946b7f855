//! A node with `--tls-dir` serves callers with credentials, within their rights, and nobody else.

mod auditing;
mod company;
mod downloads;
mod health;
mod lying_workers;
mod names;
mod own_authority;
mod pools;
mod revoking;
mod series;
mod teams;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, SystemTime},
};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;
use silhouette_client::{Client, Mode, RoundSpec};
use silhouette_harness::{
    certificates::{Certificates, all_report},
    cluster::{Cluster, with_certificate},
    configuration::Configuration,
    control::Control,
    needs,
    needs::Need,
    node::Node,
    rounds::{check_answers, published, published_by},
    traffic::Traffic,
    waiting::{TIME_LIMIT, eventually},
    wire::{self, Refused, Wire, chunk, commit, header, pair, refused, spec},
};
use silhouette_proto::v1;
use silhouette_tests::system::{load::Load, search::Needles};
use silhouette_tls::{Authority, ClientFiles, Identity, Policy, Revocations, TokenKey};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};
use tonic::{Request, Status, metadata::AsciiMetadataValue};
use tonic_prost::ProstCodec;

/// Three nodes that accept TLS only. Tests call them with the certificate of a node, which may do everything.
async fn secured() -> Result<(Cluster, Certificates)> {
    Certificates::cluster(3, Configuration::short_times()).await
}

/// The services of a node over TLS, without a certificate.
fn anonymous(cluster: &Cluster, certificates: &Certificates, index: usize) -> Result<Wire> {
    let files = ClientFiles { authorities: certificates.path("ca.crt"), own: None, server_name: None };
    wire::connect_as(&cluster.node(index).addresses().client.to_string(), Some(files))
}

fn with_token<T>(message: T, token: &str) -> Result<Request<T>> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("authorization", AsciiMetadataValue::try_from(format!("Bearer {}", token.trim()))?);
    Ok(request)
}

/// A new token of `silhouettectl token create`.
async fn token(cluster: &Cluster, certificates: &Certificates, arguments: &[&str]) -> Result<String> {
    Ok(fs::read_to_string(certificates.token(&cluster.control(), "latest", arguments).await?)?)
}

/// The id by which a token is revoked.
fn id_of(token: &str) -> Result<String> {
    let claims: serde_json::Value = jsonwebtoken::dangerous::insecure_decode_claims(token.trim())?;
    Ok(claims["jti"].as_str().context("the token has no id")?.to_owned())
}

/// Calls any method with an empty message, and returns the reason if the call is refused.
pub(crate) async fn reason(wire: &Wire, method: &str, token: Option<&str>) -> Result<Option<String>> {
    let mut client = tonic::client::Grpc::new(wire.channel.clone());
    client.ready().await?;
    let request = match token {
        Some(token) => with_token(v1::GetStatusRequest::default(), token)?,
        None => Request::new(v1::GetStatusRequest::default()),
    };
    let path = format!("/silhouette.v1.{method}").parse()?;
    let outcome: Result<_, Status> =
        client.unary::<_, v1::SubmitReportResponse, _>(request, path, ProstCodec::default()).await;
    Ok(match outcome {
        Ok(_) => None,
        Err(status) => refused(Err::<(), _>(status)).ok().map(|refused| refused.reason),
    })
}

/// Every method, and the first letters of the roles that may call it: reader, worker, publisher, coordinator, operator,
/// administrator and mirror.
const PERMISSIONS: [(&str, &str); 36] = [
    ("Cluster/GetIdentity", "rwpcoa"),
    ("Cluster/ListMembers", "rwpcoa"),
    ("Cluster/GetStatus", "oa"),
    ("Cluster/Bootstrap", "oa"),
    ("Cluster/AllocateMember", "oa"),
    ("Cluster/Join", "oa"),
    ("Cluster/ChangeMembers", "oa"),
    ("Cluster/TransferLeadership", "oa"),
    ("Cluster/RaiseVersion", "oa"),
    ("Cluster/SetLimits", "oa"),
    ("Cluster/Revoke", "oa"),
    ("Cluster/LearnPeers", "oa"),
    ("Cluster/SetLogLevel", "oa"),
    ("Cluster/GetDiagnostics", "a"),
    ("Cluster/InspectState", "a"),
    ("Cluster/Recover", "a"),
    ("Rounds/GetRound", "rwpca"),
    ("Rounds/ListRounds", "rwpca"),
    ("Rounds/StartRound", "wpca"),
    ("Rounds/PublishBatch", "wp"),
    ("Rounds/Exchange", "wp"),
    ("Rounds/SealRound", "ca"),
    ("Rounds/AttachManifest", "wp"),
    ("Rounds/DeleteRound", "pca"),
    ("Runs/JoinRun", "w"),
    ("Runs/WaitForStep", "w"),
    ("Runs/LeaveRun", "w"),
    ("Runs/GetRun", "rwpca"),
    ("Runs/ListRuns", "rwpca"),
    ("Runs/WatchRun", "rwpca"),
    ("Runs/DeleteRun", "ca"),
    ("Retrieval/GetShape", "rwpm"),
    ("Retrieval/GetHint", "rwpm"),
    ("Retrieval/Query", "rwp"),
    ("Retrieval/DownloadEncoding", "rwpm"),
    ("Mirroring/GetCatalogue", "m"),
];

#[tokio::test(flavor = "multi_thread")]
async fn each_role_may_call_exactly_its_methods() -> Result<()> {
    let (cluster, certificates) = secured().await?;
    let control = cluster.control();
    let wire = anonymous(&cluster, &certificates, 0)?;
    for role in ["reader", "worker", "publisher", "coordinator", "operator", "administrator", "mirror", "metrics"] {
        let arguments = match role {
            "worker" => vec!["--worker", "w0"],
            "publisher" => vec!["--role", role, "--series", "blocklist"],
            _ => vec!["--role", role],
        };
        let token = fs::read_to_string(certificates.token(&control, role, &arguments).await?)?;
        for (method, allowed) in PERMISSIONS {
            let expected = role != "metrics" && allowed.contains(&role[..1]);
            let reason = reason(&wire, method, Some(&token)).await?;
            ensure!((reason.as_deref() != Some("FORBIDDEN")) == expected, "{role} calls {method}: {reason:?}");
            ensure!(reason.as_deref() != Some("UNAUTHENTICATED"), "{role}'s token is not accepted");
        }
    }
    for (method, _) in PERMISSIONS {
        let reason = reason(&wire, method, None).await?;
        ensure!(reason.as_deref() == Some("UNAUTHENTICATED"), "an anonymous client calls {method}: {reason:?}");
    }
    let peers = wire::connect_as(
        &cluster.node(0).addresses().peer.to_string(),
        Some(ClientFiles {
            authorities: certificates.path("ca.crt"),
            own: Some((certificates.path("administrator/tls.crt"), certificates.path("administrator/tls.key"))),
            server_name: None,
        }),
    )?;
    let reason = reason(&peers, "Raft/SubmitReport", None).await?;
    ensure!(reason.as_deref() == Some("FORBIDDEN"), "an administrator speaks as a node: {reason:?}");
    cluster.passed();
    Ok(())
}

/// Lets the pods of a service account publish under names derived from their own. Returns the token file of pod 3.
///
/// The key is the test's, and the claims are those that Kubernetes 1.37 writes.
async fn allow_pods(certificates: &Certificates, control: &Control) -> Result<PathBuf> {
    let key = TokenKey::create()?;
    let public = TokenKey::read("the test's key", &key)?.public()?;
    let keys = format!("keys:\n  kubernetes: {public}");
    certificates.change_access(control, "keys:", &keys).await?;
    let grant = "grants: [{serviceAccount: graphs/worker, role: worker, worker: 'w{completion}'}]";
    certificates.change_access(control, "grants: []", grant).await?;
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?.as_secs();
    let claims = json!({
        "aud": ["silhouette.dev/silhouette"],
        "iss": "https://kubernetes.default.svc",
        "exp": now + 3600,
        "nbf": now,
        "sub": "system:serviceaccount:graphs:worker",
        "role": "administrator",
        "kubernetes.io": {
            "namespace": "graphs",
            "serviceaccount": {"name": "worker", "uid": "0"},
            "pod": {"name": "publish-3-x7k2p", "uid": "0"},
        },
    });
    let key = rcgen::KeyPair::from_pem(&key)?;
    let key = jsonwebtoken::EncodingKey::from_ec_der(key.serialized_der());
    let header = jsonwebtoken::Header::new(jsonwebtoken::Algorithm::ES256);
    let file = certificates.path("pod.token");
    fs::write(&file, jsonwebtoken::encode(&header, &claims, &key)?)?;
    Ok(file)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_describes_a_ready_round_without_its_retrieval_section() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    published(&cluster, "ready", &RoundSpec::for_workers(1), 1).await?;
    let administrator = cluster.control().with_certificate(Some(certificates.path("administrator")));
    for (control, may_read) in [(cluster.control(), true), (administrator, false)] {
        let described = control.json(&["round", "describe", "ready"]).await?;
        ensure!(described["spec"].is_object() && described["retrieval"].is_object() == may_read, "{described}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_waits_until_the_node_knows_the_key_of_its_token() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let token = allow_pods(&certificates, &cluster.control()).await?;
    let (file, node) = (certificates.path("node1/access.yaml"), cluster.node(0));
    let current = fs::read_to_string(&file)?;
    let keys = current.lines().find(|line| line.contains("kubernetes: ")).context("there are keys of Kubernetes")?;
    let last_week = TokenKey::read("another key", &TokenKey::create()?)?.public()?;
    fs::write(&file, current.replace(keys, &format!("  kubernetes: {last_week}")))?;
    let rules = Policy::read(&fs::read(&file)?).map_err(anyhow::Error::msg)?.digest(&Revocations::default());
    all_report(&cluster, "it has last week's key", |tls| tls.rules_digest == rules).await?;

    let pod = certificates.client(cluster.endpoints()).token_file(token).timeout(TIME_LIMIT).build()?;
    let arrives = async {
        // More often than a client repeats any refusal of its credentials.
        eventually("the pod keeps asking", async || {
            ensure!(node.log()?.matches(r#""action":"ListRounds""#).count() > 3, "it has not");
            Ok(())
        })
        .await?;
        anyhow::Ok(fs::write(&file, &current)?)
    };
    tokio::try_join!(async { Ok(pod.list_rounds().await?) }, arrives)?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn workers_publish_as_themselves_and_use_their_rounds_only() -> Result<()> {
    let (cluster, certificates) = secured().await?;
    let control = cluster.control();
    let (leader, follower) = (cluster.leader().await?, cluster.follower().await?);
    let arguments = ["--worker", "w3", "--rounds", "levels-*,mine"];
    let file = certificates.token(&control, "w3", &arguments).await?;
    let token = fs::read_to_string(&file)?;
    let all = cluster.node(leader).wire()?;
    let [ours, theirs] = [all.start("levels-1", spec(2)).await?, all.start("other", spec(2)).await?];
    certificates.run(&control, &["create", "--client", "worker/w3"]).await?.succeeded()?;
    let pods = allow_pods(&certificates, &control).await?;
    for index in [leader, follower] {
        let wire = anonymous(&cluster, &certificates, index)?;
        let own = with_certificate(Client::builder(), &certificates.path("worker-w3"));
        let own = own.endpoint(cluster.endpoints().remove(index)).discover_members(false).build()?;
        let as_pod = certificates.client(vec![cluster.endpoints().remove(index)]).token_file(&pods).build()?;
        for client in [own, as_pod] {
            let uid = ours.round_uid.parse::<silhouette_client::RoundUid>()?;
            // Once the node has read the new grant.
            eventually("it is recognised", async || {
                let error = client.publish(uid, "w4", [("k", "v")]).await.err().context("it publishes as w4")?;
                ensure!(error.to_string().contains("worker w3 may publish as w3, not as w4"), "{error}");
                Ok(())
            })
            .await?;
        }
        let publish = async |uid: &str, worker: &str| -> Result<Result<bool, Status>> {
            let (round_uid, worker) = (uid.to_owned(), worker.to_owned());
            let request =
                v1::PublishBatchRequest { round_uid, worker, pairs: vec![pair("k", "v")], ..Default::default() };
            let mut request = with_token(request, &token)?;
            // Only nodes may send these. The principal is `{}`, which has every right.
            request.metadata_mut().insert("silhouette-forwarded", AsciiMetadataValue::from_static("1"));
            request.metadata_mut().insert("silhouette-principal", AsciiMetadataValue::from_static("e30="));
            Ok(wire.rounds.clone().publish_batch(request).await.map(|answer| answer.into_inner().already))
        };
        let Refused { reason, message, .. } = refused(publish(&ours.round_uid, "w4").await?)?;
        ensure!(reason == "FORBIDDEN" && message == "worker w3 may publish as w3, not as w4", "{reason}: {message}");
        let unknown = refused(publish(&theirs.round_uid, "w3").await?)?;
        ensure!(unknown.reason == "ROUND_NOT_FOUND", "{unknown:?}");
        let stream = |worker: &str| {
            let pairs = vec![pair("k", "v")];
            vec![header(&ours.round_uid, worker, [7; 16]), chunk(0, pairs.clone()), commit(1, &pairs)]
        };
        let relayed = with_token(tokio_stream::iter(stream("w4")), &token)?;
        let relayed = match wire.rounds.clone().publish_values(relayed).await {
            Ok(answer) => answer.into_inner().message().await,
            Err(status) => Err(status),
        };
        ensure!(refused(relayed)?.reason == "FORBIDDEN", "a stream publishes as another worker");
        publish(&ours.round_uid, "w3").await?.context("w3 cannot publish as itself")?;
    }

    let client = certificates.client(cluster.endpoints()).token_file(&file).build()?;
    let seen: Vec<_> = client.list_rounds().await?.into_iter().map(|round| round.id).collect();
    ensure!(seen == ["levels-1"], "it sees {seen:?}");
    for (outcome, reason) in [
        (client.get_round("other").await, "FORBIDDEN"),
        (client.start_round("else", &RoundSpec::for_workers(1)).await, "FORBIDDEN"),
        (client.get_round(theirs.round_uid.parse::<silhouette_client::RoundUid>()?).await, "ROUND_NOT_FOUND"),
    ] {
        let error = outcome.err().context("it may use a round of others")?;
        ensure!(error.reason() == reason, "{error}");
    }
    ensure!(client.start_round("mine", &RoundSpec::for_workers(1)).await.is_ok(), "it may not use its own round");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn revocations_and_replacements_apply_to_open_connections() -> Result<()> {
    let (cluster, certificates) = secured().await?;
    let control = cluster.control();
    let uid = published(&cluster, "read", &RoundSpec::for_workers(1), 1).await?.0;
    certificates.run(&control, &["create", "--client", "worker/w7"]).await?.succeeded()?;
    let worker = with_certificate(Client::builder().endpoints(cluster.endpoints()), &certificates.path("worker-w7"));
    let worker = worker.build()?;
    worker.get_round(uid).await?;
    let listed = certificates.run(&control, &["show", "-o", "json"]).await?.document()?;
    let listed = listed["certificates"].as_array().context("there is a list")?.clone();
    let own = listed.iter().find(|row| row["name"] == "worker-w7").context("it is listed")?;
    let fingerprint = own["fingerprint"].as_str().context("it has a fingerprint")?;
    certificates.change_access(&control, "revoked: []", &format!("revoked: [{fingerprint}]")).await?;
    eventually("the certificate is refused", async || {
        let error = worker.get_round(uid).await.err().context("it is still accepted")?;
        ensure!(error.reason() == "UNAUTHENTICATED", "{error}");
        Ok(())
    })
    .await?;

    // An incomplete change is rejected: nodes keep their previous files, and report it.
    let file = certificates.path("node2/access.yaml");
    let access = fs::read_to_string(&file)?;
    fs::write(&file, &access[..access.len() / 2])?;
    let node = cluster.node(1);
    eventually("a node reports the broken file", async || {
        let tls = node.wire()?.status().await?.tls.context("it has TLS")?;
        ensure!(tls.problem.contains("access.yaml"), "{tls:?}");
        Ok(())
    })
    .await?;
    let status = control.run(&["cluster", "status"]).await?;
    ensure!(status.stdout.contains("it cannot use its new TLS files: access.yaml"), "{status:?}");
    fs::write(&file, access)?;
    all_report(&cluster, "its files are in use", |tls| tls.problem.is_empty()).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_caller_learns_why() -> Result<()> {
    needs!(Need::Program("curl"));
    let (cluster, certificates) = secured().await?;
    let control = cluster.control().with_certificate(None);
    let plaintext = control.run(&["round", "list"]).await?;
    ensure!(plaintext.code == 1 && plaintext.stderr.contains("this node speaks TLS only"), "{plaintext:?}");
    let ca = certificates.path("ca.crt").display().to_string();
    let missing = control.run(&["round", "list", "--cacert", &ca]).await?;
    ensure!(missing.code == 1 && missing.stderr.contains("the call has no credentials"), "{missing:?}");
    let name =
        control.run(&["round", "list", "--cacert", &ca, "--server-name", "a.example", "--timeout", "5s"]).await?;
    ensure!(name.stderr.contains("not for a.example"), "{name:?}");

    // curl checks the protocol versions independently of our client. Probes need no certificate.
    let probe = |maximum: &str| {
        let url = format!("https://{}/livez", cluster.node(0).addresses().http);
        Command::new("curl").args(["-s", "--noproxy", "*", "--cacert", &ca, "--tls-max", maximum, &url]).output()
    };
    ensure!(!probe("1.2")?.status.success(), "TLS 1.2 is accepted");
    ensure!(cluster.node(0).probe("/metrics").await?.is_ok(), "metrics are public unless closed");
    let administrator = cluster.control();
    certificates.change_access(&administrator, "metrics: open", "metrics: closed").await?;
    eventually("metrics are closed", async || {
        ensure!(!cluster.node(0).probe("/metrics").await?.is_ok(), "they are still open");
        Ok(())
    })
    .await?;
    let token = fs::read_to_string(certificates.token(&administrator, "metrics", &["--role", "metrics"]).await?)?;
    let scrape = |header: String| {
        let url = format!("https://{}/metrics", cluster.node(0).addresses().http);
        Command::new("curl").args(["-s", "--noproxy", "*", "--cacert", &ca, "-H", &header, &url]).output()
    };
    let read = scrape(format!("authorization: bearer {}", token.trim()))?;
    ensure!(String::from_utf8_lossy(&read.stdout).contains("silhouette_tls_reload_failed 0"), "{read:?}");
    ensure!(
        scrape("Accept: */*".to_owned())?.stdout.starts_with(b"the call has no credentials; send a token"),
        "scraping needs no credentials"
    );
    let alive = probe("1.3")?;
    ensure!(alive.stdout == b"ok\n", "{alive:?}");
    ensure!(cluster.node(0).probe("/livez").await?.is_ok(), "kubelets probe in plaintext");

    let plain = Cluster::of(1, Configuration::short_times()).await?;
    let refused = plain.control().run(&["round", "list", "--cacert", &ca, "--timeout", "5s"]).await?;
    ensure!(refused.stderr.contains("does not speak TLS; leave out --cacert"), "{refused:?}");
    plain.passed();
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn private_keys_and_tokens_appear_in_no_log_data_or_report() -> Result<()> {
    let (cluster, certificates) = secured().await?;
    let control = cluster.control();
    let token = fs::read_to_string(certificates.token(&control, "w0", &["--worker", "w0"]).await?)?;
    let wire = anonymous(&cluster, &certificates, 0)?;
    ensure!(reason(&wire, "Rounds/ListRounds", Some(&token)).await?.is_none(), "the token is not accepted");
    // A line in the middle of each key: its first and last lines are alike in all.
    let line = |path: PathBuf| -> Result<String> {
        Ok(fs::read_to_string(path)?.lines().nth(1).context("a key has several lines")?[40..].to_owned())
    };
    let secrets =
        [line(certificates.path("node1/tls.key"))?, line(certificates.path("ca.key"))?, token.trim().to_owned()];
    let needles = Needles::new(secrets.iter().map(String::as_bytes))?;
    let report = cluster.folder().join("report");
    control.run(&["report", "--to", &report.display().to_string()]).await?.succeeded()?;
    for place in cluster.nodes().iter().map(Node::folder).chain([report.as_path()]) {
        let found = if place.is_file() {
            needles.first_in(&fs::read(place)?).map(PathBuf::from).into_iter().collect()
        } else {
            needles.files_below(place)?
        };
        ensure!(found.is_empty(), "a secret is in {found:?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn unfinished_handshakes_do_not_starve_other_clients() -> Result<()> {
    const CALLERS: usize = 250;
    // Longer than any election timeout, so that a member which waited for these handshakes would cause an election.
    let times = Configuration::short_times().time("limits.handshake_timeout", Duration::from_secs(8));
    let (cluster, _) = Certificates::cluster(3, times).await?;
    let (uid, pairs) = published(&cluster, "read", &RoundSpec::for_workers(1), 1).await?;
    let term = cluster.node(0).wire()?.status().await?.term;
    let mut silent = Vec::new();
    for port in [cluster.node(0).addresses().client, cluster.node(0).addresses().peer] {
        for _ in 0..CALLERS {
            let mut stream = TcpStream::connect(port).await?;
            // The beginning of a long ClientHello.
            stream.write_all(&[0x16, 3, 1, 2, 0, 1]).await?;
            silent.push(stream);
        }
    }
    let load = Load::begin(&cluster, uid, &pairs)?;
    eventually("others are served", async || {
        ensure!(load.calls() > 20, "{} calls", load.calls());
        Ok(())
    })
    .await?;
    load.end().await?;
    ensure!(cluster.node(0).wire()?.status().await?.term == term, "the leader changed");
    // The node closes the unfinished handshakes after its timeout.
    for mut stream in silent {
        let closed = tokio::time::timeout(TIME_LIMIT, stream.read_to_end(&mut Vec::new())).await;
        ensure!(closed.is_ok(), "an unfinished handshake stays open");
    }
    cluster.passed();
    Ok(())
}

/// Replaces a node's certificate by one that is valid for this long.
fn issue(certificates: &Certificates, node: &str, host: &str, valid: Duration) -> Result<()> {
    let read = |name: &str| fs::read_to_string(certificates.path(name));
    let authority = Authority::read(&read("ca.crt")?, &read("ca.key")?)?;
    let now = SystemTime::now();
    let identity = Identity::node(authority.cluster().clone());
    let issued = authority.issue(&identity, &[host.to_owned()], &(now - valid..now + valid))?;
    fs::write(certificates.path(node).join("tls.key"), &*issued.key)?;
    fs::write(certificates.path(node).join("tls.crt"), issued.certificate)?;
    Ok(())
}

/// Forms a cluster whose nodes have short-lived certificates, and publishes a round before they expire. Returns the
/// client that published.
async fn cluster_about_to_expire() -> Result<(Cluster, Certificates, Client)> {
    // The test waits out the lifetime, so try a short one first. A busy machine needs more.
    for lifetime in [6, 15, 60].map(Duration::from_secs) {
        let mut cluster = Cluster::unstarted(3, Configuration::short_times())?;
        let certificates = Certificates::create(&cluster).await?;
        certificates.run(&cluster.control(), &["create", "--client", "worker/w0"]).await?.succeeded()?;
        let worker = Client::builder().endpoints(cluster.endpoints());
        let worker = with_certificate(worker, &certificates.path("worker-w0")).build()?;
        // Certificates round their end down to a whole second.
        let in_time = tokio::time::timeout(lifetime.saturating_sub(Duration::from_secs(1)), async {
            for node in cluster.nodes() {
                issue(&certificates, node.name(), &node.addresses().client.ip().to_string(), lifetime)?;
            }
            certificates.form(&mut cluster, &Configuration::short_times()).await?;
            published_by(&worker, "before", &RoundSpec::for_workers(1), 1).await
        });
        if let Ok(published) = in_time.await {
            published?;
            return Ok((cluster, certificates, worker));
        }
        cluster.passed();
    }
    bail!("the certificates always expired before the first round was published")
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_certificates_do_not_stop_a_running_cluster() -> Result<()> {
    let (cluster, certificates, worker) = cluster_about_to_expire().await?;
    for node in cluster.nodes() {
        eventually(&format!("new connections to {} fail", node.name()), async || {
            let error = node.wire()?.status().await.err().context("its certificate is still valid")?;
            ensure!(format!("{error:?}").contains("expired"), "{error:?}");
            Ok(())
        })
        .await?;
    }
    published_by(&worker, "after", &RoundSpec::for_workers(1), 2)
        .await
        .context("once the certificates have expired")?;
    // Reloading the files makes nodes check their connections again, which must not end them either.
    for node in cluster.nodes() {
        let file = certificates.path(node.name()).join("access.yaml");
        fs::write(&file, fs::read_to_string(&file)? + "# changed\n")?;
    }
    for node in cluster.nodes() {
        eventually("it has read the new files", async || {
            ensure!(node.log()?.contains("using the new TLS files"), "it has not");
            Ok(())
        })
        .await?;
    }
    let later = RoundSpec::for_workers(1);
    let later = published_by(&worker, "later", &later, 3);
    tokio::time::timeout(TIME_LIMIT, later)
        .await
        .context("the cluster has stopped")?
        .context("after another change")?;
    cluster.passed();
    Ok(())
}

/// Two clients with these credentials: one for publishing and one for reading.
fn callers(cluster: &Cluster, credentials: Option<&Path>) -> Result<(Client, Client)> {
    let client = || {
        let client = Client::builder().endpoints(cluster.endpoints());
        match credentials {
            Some(directory) => with_certificate(client, directory),
            None => client,
        }
    };
    Ok((client().build()?, client().build()?))
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_cluster_moves_to_tls_to_another_authority_and_back_without_a_failed_call() -> Result<()> {
        const WORKERS: usize = 16;
        let mut cluster = Cluster::of_three().await?;
        let certificates = Certificates::create(&cluster).await?;
        let control = cluster.control();
        let all_rights = certificates.path("node1");
        certificates.change_access(&control, "plaintext: refused", "plaintext: accepted").await?;
        let (client, reader) = callers(&cluster, None)?;
        let plaintext = Traffic::of_workers(WORKERS, client, reader);

        // One node at a time, so that nodes with and without TLS work together.
        for index in 0..3 {
            let node = cluster.node_mut(index);
            node.stop().await?;
            node.configure(&certificates.configuration(Configuration::short_times(), node.name()))?;
            node.start().await?;
            cluster.settled().await?;
            control.run(&["round", "list"]).await?.succeeded()?;
        }
        cluster.call_with(Some(all_rights.clone()));
        all_report(&cluster, "a caller uses plaintext", |tls| {
            tls.accepts_plaintext && !tls.plaintext_addresses.is_empty()
        })
        .await?;
        let (client, reader) = callers(&cluster, Some(&all_rights))?;
        let secured = Traffic::of_workers(WORKERS, client.clone(), reader);
        let calls = plaintext.end(&client).await.context("while nodes moved to TLS")?;
        ensure!(calls > 0, "nothing was published");
        certificates.change_access(&control, "plaintext: accepted", "plaintext: refused").await?;
        all_report(&cluster, "plaintext is refused", |tls| !tls.accepts_plaintext).await?;
        let refused = cluster.control().with_certificate(None).run(&["round", "list"]).await?;
        ensure!(refused.stderr.contains("TLS_REQUIRED"), "{refused:?}");

        // Replace the authority in three steps. Each is refused until every node has completed the previous one.
        let administrator = cluster.control().with_certificate(None);
        let held = certificates.path("node3/ca.crt");
        let old = fs::read(&held)?;
        let rotate = ["rotate"];
        certificates.run(&administrator, &rotate).await?.succeeded()?;
        fs::write(&held, &old)?;
        all_report(&cluster, "it has read its files", |tls| tls.problem.is_empty()).await?;
        eventually("node3 trusts the old authority only", async || {
            let tls = cluster.node(2).wire()?.status().await?.tls.context("it has TLS")?;
            ensure!(tls.authorities.len() == 1, "{tls:?}");
            Ok(())
        })
        .await?;
        let early = certificates.run(&administrator, &rotate).await?;
        ensure!(early.code == 1 && early.stderr.contains("does not trust the new CA yet"), "{early:?}");
        certificates.run(&administrator, &["create"]).await?.succeeded()?;
        all_report(&cluster, "it trusts both authorities", |tls| tls.authorities.len() == 2).await?;
        certificates.run(&administrator, &rotate).await?.succeeded()?;
        eventually("every node has a new certificate", async || {
            certificates.run(&administrator, &rotate).await?.succeeded()
        })
        .await?;
        all_report(&cluster, "it trusts the new authority only", |tls| tls.authorities.len() == 1).await?;

        // And back to plaintext.
        certificates.change_access(&control, "plaintext: refused", "plaintext: accepted").await?;
        all_report(&cluster, "plaintext is accepted", |tls| tls.accepts_plaintext).await?;
        let (client, reader) = callers(&cluster, None)?;
        let plaintext = Traffic::of_workers(WORKERS, client.clone(), reader);
        let calls = secured.end(&client).await.context("while the authority was replaced")?;
        ensure!(calls > 0, "nothing was published");
        for index in 0..3 {
            let node = cluster.node_mut(index);
            node.stop().await?;
            node.configure(&Configuration::short_times())?;
            node.start().await?;
            cluster.node_mut(index).call_with(None);
            cluster.settled().await?;
        }
        cluster.call_with(None);
        let calls = plaintext.end(&client).await.context("while nodes moved back to plaintext")?;
        ensure!(calls > 0, "nothing was published");
        let (uid, pairs) = published(&cluster, "last", &RoundSpec::for_workers(1), 3).await?;
        check_answers(&cluster.client()?, uid, &pairs, Mode::Pir).await?;
        cluster.passed();
        Ok(())
    }
}
