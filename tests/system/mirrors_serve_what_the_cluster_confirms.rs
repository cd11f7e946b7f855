//! A mirror answers lookups in its rounds, for as long as the cluster confirms them, and does nothing else.

mod damage;
mod downloads;
mod lists;
mod memory;
mod public;
mod rebuilding;

use std::{
    fs,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join;
use serde_json::json;
use silhouette_client::{Agreement, Client, Mode, Reason, RoundSpec};
use silhouette_harness::{
    certificates::Certificates,
    cluster::{Cluster, with_certificate},
    configuration::Configuration,
    control::Control,
    node::Node,
    rounds::{check_answers, published},
    waiting::eventually,
    wire::{self, refused, spec},
};
use silhouette_proto::v1::{self, mirroring_client::MirroringClient};
use silhouette_tests::system::forgery::{Forgery, Proxies};
use silhouette_tls::ClientFiles;

use crate::a_series_is_replaced_whole::{list, read};

/// A mirror says that a round does not exist only if a node confirms that within three intervals. With this interval, a stalled
/// disk does not turn that answer into "out of contact".
pub(crate) const PATIENT_INTERVAL: Duration = Duration::from_secs(2);

/// A mirror of the series `daily` and the rounds `levels-*`.
fn configuration() -> Configuration {
    let chosen = Configuration::short_times().set("mirror.series", json!(["daily"]));
    chosen.set("mirror.rounds", json!(["levels-*"])).time("mirror.interval", Duration::from_millis(200))
}

async fn ready_mirror(cluster: &Cluster, name: &str, configuration: Configuration) -> Result<Node> {
    let mut mirror = cluster.mirror(name, configuration)?;
    mirror.start().await?;
    mirror.ready().await?;
    Ok(mirror)
}

/// Creates the certificate of the mirror `lists.example` with these further flags, and adds it to a configuration.
async fn with_mirror_certificate(
    cluster: &Cluster,
    certificates: &Certificates,
    configuration: Configuration,
    flags: &[&str],
) -> Result<Configuration> {
    let hosts = format!("lists.example,{}", cluster.node(0).addresses().client.ip());
    certificates.run(&cluster.control(), &[&["create", "--mirror", &hosts], flags].concat()).await?.succeeded()?;
    Ok(certificates.configuration(configuration, "mirror-lists.example"))
}

fn endpoint(mirror: &Node) -> String {
    mirror.addresses().client.to_string()
}

fn client_of(mirror: &Node) -> Result<Client> {
    Ok(Client::builder().endpoint(endpoint(mirror)).build()?)
}

/// How a gRPC client that does not accept marks asks for the list of `daily`.
fn request_without_marks() -> v1::GetShapeRequest {
    v1::GetShapeRequest { round: Some(v1::get_shape_request::Round::Series("daily".into())), ..Default::default() }
}

/// How a mirror asks for the rounds that match this pattern.
pub(crate) fn catalogue_of(pattern: &str) -> v1::GetCatalogueRequest {
    v1::GetCatalogueRequest {
        rounds: vec![pattern.to_owned()],
        accepts_hashed: true,
        accepts_refusals: true,
        accepts_founding: true,
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_that_lacks_any_of_the_flags_is_told_to_update() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let mut mirroring = MirroringClient::new(cluster.node(0).wire()?.channel);
    mirroring.get_catalogue(catalogue_of("*")).await?;
    for request in [
        v1::GetCatalogueRequest { accepts_hashed: false, ..catalogue_of("*") },
        v1::GetCatalogueRequest { accepts_refusals: false, ..catalogue_of("*") },
        v1::GetCatalogueRequest { accepts_founding: false, ..catalogue_of("*") },
    ] {
        let refusal = refused(mirroring.get_catalogue(request).await)?;
        ensure!(refusal.reason == "CLIENT_TOO_OLD" && refusal.message.contains("update"), "{refusal:?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_serves_the_chosen_rounds_without_the_nodes_and_nothing_else() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let spec_of_one = RoundSpec::for_workers(1);
    let (uid, pairs) = published(&cluster, "levels-1", &spec_of_one, 1).await?;
    let (other, other_pairs) = published(&cluster, "payroll", &spec_of_one, 2).await?;
    let (plain, _) = published(&cluster, "levels-plain", &spec_of_one.clone().plain(), 3).await?;
    let (closed, _) = published(&cluster, "levels-closed", &spec_of_one.clone().forbid_downloads(), 4).await?;
    let mirror = ready_mirror(&cluster, "mirror", configuration().time("mirror.interval", PATIENT_INTERVAL)).await?;
    let client = client_of(&mirror)?;

    let queries = async |node: &Node| node.metric_with("grpc_server_handled_total", &["grpc_method=\"Query\""]).await;
    for mode in [Mode::Pir, Mode::Download] {
        check_answers(&client, uid, &pairs, mode).await?;
    }
    ensure!(queries(&mirror).await? > 0.0 && queries(cluster.node(0)).await? < 1.0, "the node has answered");
    ensure!(mirror.metric("silhouette_mirror_rounds_held").await? < 2.0, "it holds more than levels-1");
    ensure!(!mirror.data().exists(), "it has a data directory");

    for (refusal, reason) in [
        (client.get("payroll", "key").await.err(), Reason::RoundNotFound),
        (client.get(other, "key").await.err(), Reason::RoundNotFound),
        (client.series("daily").get("key").await.err(), Reason::RoundNotFound),
        (client.get(plain, "key").await.err(), Reason::Mirror),
        (client.get(closed, "key").await.err(), Reason::Mirror),
        (client.series("daily").publish(list(1)).await.err(), Reason::Mirror),
    ] {
        ensure!(refusal.as_ref().is_some_and(|error| error.known_reason() == Some(reason)), "{reason:?}: {refusal:?}");
    }
    let refusal = refused(mirror.wire()?.start("levels-2", spec(1)).await)?;
    ensure!(refusal.reason == "MIRROR", "{refusal:?}");

    // Endpoints take turns, so some of these calls go to the mirror first.
    let both = Client::builder().endpoints(cluster.endpoints()).endpoint(endpoint(&mirror)).build()?;
    for _ in 0..4 {
        check_answers(&both, other, &other_pairs[..1].to_vec(), Mode::Pir).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_that_is_out_of_contact_stops_serving_until_the_cluster_is_back() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    cluster.client()?.series("daily").publish(list(1)).await?;
    let impatient = configuration().time("mirror.contact_timeout", Duration::from_secs(3));
    let (impatient, patient) = (
        ready_mirror(&cluster, "impatient", impatient).await?,
        ready_mirror(&cluster, "patient", configuration().time("mirror.contact_timeout", Duration::from_hours(1)))
            .await?,
    );
    // The third node still holds the list, but cannot know whether it was deleted.
    (0..2).try_for_each(|index| cluster.node_mut(index).kill())?;
    impatient.unready_because("contact").await?;
    let refusal = refused(impatient.wire()?.retrieval.get_shape(request_without_marks()).await)?;
    ensure!(refusal.reason == "ROUND_NOT_HELD", "{refusal:?}");
    ensure!(read(&client_of(&patient)?.series("daily")).await? == (1, 1));
    ensure!(client_of(&patient)?.series("daily").newest().await?.possibly_old, "the list is not marked");

    cluster.node_mut(0).start().await?;
    impatient.ready().await?;
    ensure!(read(&client_of(&impatient)?.series("daily")).await? == (1, 1));
    eventually("the mark is gone", async || {
        ensure!(!client_of(&patient)?.series("daily").newest().await?.possibly_old, "it is not");
        Ok(())
    })
    .await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_is_not_ready_while_a_round_does_not_fit_or_arrives_damaged() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    cluster.client()?.series("daily").publish(list(1)).await?;
    let mut small = cluster.mirror("small", configuration().number("memory.budget_bytes", 1_000))?;
    small.start().await?;
    small.unready_because("memory.budget_bytes").await?;

    let proxies = Proxies::start(&cluster.endpoints(), Forgery::Transfer).await?;
    let mut deceived = cluster.mirror("deceived", configuration())?;
    deceived.configure(&configuration().set("mirror.of", json!(proxies.endpoints())))?;
    deceived.start().await?;
    deceived.unready_because("digest").await?;
    ensure!(deceived.metric("silhouette_mirror_rounds_held").await? < 1.0, "it serves a damaged round");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn mirrors_do_not_make_a_majority() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    cluster.client()?.series("daily").publish(list(1)).await?;
    let mut mirrors = Vec::new();
    for name in ["one", "two", "three"] {
        mirrors.push(ready_mirror(&cluster, name, configuration()).await?);
    }
    let client = Client::builder().endpoints(mirrors.iter().map(endpoint)).agreement(Agreement::Majority);
    let found = read(&client.timeout(Duration::from_secs(3)).build()?.series("daily")).await;
    let refusal = found.err().context("three copies of one node's answer count as a majority")?;
    ensure!(refusal.to_string().contains("mirror"), "{refusal}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_of_one_node_and_its_mirror_comes_with_a_warning() -> Result<()> {
    let [liar, honest] =
        [Cluster::of(1, Configuration::short_times()).await?, Cluster::of(1, Configuration::short_times()).await?];
    liar.client()?.series("daily").publish([("another key", "")]).await?;
    honest.client()?.series("daily").publish(list(1)).await?;
    let mirror = ready_mirror(&liar, "mirror", configuration()).await?;
    let control = Control::new([liar.endpoints(), vec![endpoint(&mirror)], honest.endpoints()].concat());
    let found = control.run(&["series", "get", "daily", "key-0", "--trust", "majority"]).await?;
    ensure!(found.stderr.contains("warning: fewer than three endpoints are nodes"), "{found:?}");
    liar.passed();
    honest.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_follows_revocations_and_cannot_act_as_a_node() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let (control, node) = (cluster.control(), cluster.node(0));
    let secured = with_mirror_certificate(&cluster, &certificates, configuration(), &["--client", "reader"]).await?;
    cluster.client()?.series("daily").publish(list(1)).await?;

    let (_, output) =
        cluster.mirror("node", certificates.configuration(configuration(), "node1"))?.run_until_exit().await?;
    ensure!(output.contains("a mirror needs a certificate of its own"), "{output}");
    let own = certificates.path("mirror-lists.example");
    let mirror = ready_mirror(&cluster, "mirror", secured.clone()).await?;
    let as_mirror = |address: std::net::SocketAddr| {
        let (authorities, own) = (own.join("ca.crt"), Some((own.join("tls.crt"), own.join("tls.key"))));
        wire::connect_as(&address.to_string(), Some(ClientFiles { authorities, own, server_name: None }))
    };
    for (address, method) in
        [(node.addresses().peer, "Raft/SubmitReport"), (node.addresses().client, "Rounds/StartRound")]
    {
        let reason = crate::access_is_controlled::reason(&as_mirror(address)?, method, None).await?;
        ensure!(reason.as_deref() == Some("FORBIDDEN"), "a mirror calls {method}: {reason:?}");
    }
    let (plain, _) = published(&cluster, "levels-plain", &RoundSpec::for_workers(1).plain(), 1).await?;
    let request = v1::DownloadEncodingRequest { round_uid: plain.to_string(), wait: true, ..Default::default() };
    let refusal = refused(as_mirror(node.addresses().client)?.retrieval.download_encoding(request).await)?;
    ensure!(refusal.message.contains("a mirror may not download a plain round"), "{refusal:?}");

    let token = certificates.token(&control, "narrow", &["--role", "mirror", "--series", "daily"]).await?;
    let mut narrow = cluster.mirror("narrow", secured.set("mirror.token_file", json!(token)))?;
    narrow.start().await?;
    narrow.unready_because("may not use all rounds levels-*").await?;

    let stranger = certificates.client(vec![endpoint(&mirror)]).build()?.series("daily");
    ensure!(stranger.get("key-0").await.is_err_and(|error| error.reason() == "UNAUTHENTICATED"));
    let reader = with_certificate(Client::builder().endpoint(endpoint(&mirror)), &certificates.path("reader"));
    let reader = reader.build()?.series("daily");
    ensure!(read(&reader).await? == (1, 1));
    // Not through `certificates revoke`, which would also change the mirror's files.
    let certificate = fs::read(certificates.path("reader/tls.crt"))?;
    let fingerprint = silhouette_tls::Certificate::read_all("tls.crt", &certificate)?.swap_remove(0).fingerprint;
    cluster.client()?.cluster().revoke(&[fingerprint.to_string()]).await?;
    eventually("the reader is refused", async || {
        let refusal = reader.get("key-0").await.err().context("it is still served")?;
        ensure!(refusal.reason() == "UNAUTHENTICATED", "{refusal}");
        Ok(())
    })
    .await?;
    cluster.passed();
    Ok(())
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_list_takes_over_without_a_failed_lookup_and_deletions_follow() -> Result<()> {
        const LISTS: u64 = 5;
        let cluster = Cluster::of_three().await?;
        let series = cluster.client()?.series("daily");
        series.publish(list(1)).await?;
        let mirrors = [
            ready_mirror(&cluster, "one", configuration()).await?,
            ready_mirror(&cluster, "two", configuration()).await?,
        ];
        let mirrored = Client::builder().endpoints(mirrors.iter().map(endpoint)).build()?.series("daily");
        let is_done = AtomicBool::new(false);
        let publishing = async {
            for number in 2..=LISTS {
                series.publish(list(number)).await?;
            }
            is_done.store(true, Ordering::Relaxed);
            Ok(())
        };
        let reading = async {
            let mut newest = 0;
            while !is_done.load(Ordering::Relaxed) || newest < LISTS {
                let (number, value) = read(&mirrored).await?;
                ensure!(
                    number == value && number >= newest,
                    "after list {newest}, list {number} has the value {value}"
                );
                newest = number;
            }
            Ok(())
        };
        try_join(publishing, reading).await?;

        series.rollback().await?;
        eventually("the previous list is back", async || {
            let found = read(&mirrored).await?;
            ensure!(found == (LISTS - 1, LISTS - 1), "{found:?}");
            Ok(())
        })
        .await?;
        series.delete().await?;
        for mirror in &mirrors {
            eventually("it has dropped the lists", async || {
                ensure!(mirror.metric("silhouette_mirror_held_bytes").await? < 1.0, "it has not");
                Ok(())
            })
            .await?;
        }
        cluster.passed();
        Ok(())
    }
}
