//! How clients reach a cluster and its mirrors: through load balancers, gateways and an Ingress, and over IPv6.

use std::{net::SocketAddr, process::Command, time::Duration};

use anyhow::{Context as _, Result, ensure};
use prost::Message as _;
use serde_json::json;
use silhouette_client::{Agreement, Client, Mode};
use silhouette_harness::{command::output, rounds::check_answers, traffic::Traffic, waiting::eventually};
use silhouette_proto::v1::{GetShapeRequest, get_shape_request::Round};
use silhouette_tests::kind::{Gateway, Sandbox, Traefik, install_definitions};
use silhouette_tls::Authority;

use crate::{
    mirroring::{install_mirrors, publish},
    securing::{round, workers},
};

/// The load balancer's address: in the network of Services, to which the tests have a route, but among the first ones,
/// which Kubernetes does not hand out.
const BALANCER: &str = "10.96.0.77";

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn clients_outside_work_through_a_load_balancer_and_a_gateway_while_the_leader_leaves() -> Result<()> {
    install_definitions(&["grpcroutes", "backendtlspolicies"]).await?;
    let sandbox = Sandbox::new().await?;
    // The names of the pods' own load balancers stand in for public ones.
    let values = json!({
        "network": { "advertisedAddress": format!("{{pod}}-external.{}.svc:7601", sandbox.name()) },
        "loadBalancer": { "enabled": true },
        "grpcRoute": { "parentRefs": [{ "name": "public" }] },
    });
    let tls = format!("tls.mode=Managed,tls.names={{{BALANCER}}}");
    sandbox.apply(3, &["--set", &tls, "--set-json", &values.to_string(), "--set-json", &workers(1)]).await?;
    sandbox.set_status("service/demo-external", json!({ "loadBalancer": { "ingress": [{ "ip": BALANCER }] } })).await?;
    let leader = sandbox.leader(3).await?;

    // A majority can agree only if the advertised addresses work, and the certificate has them.
    let balanced =
        sandbox.client_as("w0").await?.endpoint(format!("{BALANCER}:7601")).agreement(Agreement::Majority).build()?;
    round(&balanced, "balanced", "w0").await?;
    let members = balanced.cluster().members().await?;
    ensure!(members.voters().all(|voter| voter.addresses.client.contains("-external.")), "{members:?}");

    let gateway = Gateway::start(&sandbox).await?;
    let anonymous = Client::builder().endpoint(gateway.address.to_string()).discover_members(false);
    let routed = anonymous.clone().token_file(sandbox.token("w0").await?).build()?;
    round(&routed, "routed", "w0").await?;
    let refused = round(&anonymous.build()?, "anonymous", "w0").await;
    ensure!(format!("{refused:?}").contains("no credentials"), "{refused:?}");

    let traffic = [Traffic::begin(routed.clone(), balanced.clone()), Traffic::begin(balanced, routed.clone())];
    sandbox.kubectl(&["delete", "pod", &leader]).await?;
    sandbox.wait(&format!("pod/{leader}"), "condition=Ready").await?;
    for traffic in traffic {
        traffic.end(&routed).await?;
    }
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_gateway_passes_the_companys_certificate_through_to_a_majority_of_the_nodes() -> Result<()> {
    const VALID: Duration = Duration::from_hours(90 * 24);
    let sandbox = Sandbox::new().await?;
    let gateway = Traefik::start(&sandbox).await?;
    let Traefik { host, port, .. } = &gateway;
    let company = Authority::create(&"corp".parse().map_err(anyhow::Error::msg)?, VALID)?;
    let hosts = [host.clone(), format!("*.{host}")];
    let issued =
        Authority::read(&company.certificate, &company.key)?.issue_to_server(&hosts, &Authority::valid_for(VALID))?;
    let (certificate, key) = (sandbox.write("tls.crt", &issued.certificate)?, sandbox.write("tls.key", &issued.key)?);
    let files = [format!("--cert={}", certificate.display()), format!("--key={}", key.display())];
    sandbox.kubectl(&["create", "secret", "tls", "corp", &files[0], &files[1]]).await?;
    let values = json!({
        "tls": { "clients": { "secretName": "corp" } },
        "network": { "advertisedAddress": format!("{{pod}}.{host}:{port}") },
        "tlsRoute": { "parentRefs": [{ "name": "public" }], "hostname": host },
    });
    sandbox
        .apply(3, &["--set", "tls.mode=Managed", "--set-json", &values.to_string(), "--set-json", &workers(1)])
        .await?;
    let leader = sandbox.leader(3).await?;

    let outside = Client::builder().endpoint(format!("{host}:{port}")).token_file(sandbox.token("w0").await?);
    let outside = outside.ca_certificate(sandbox.write("corp.crt", &company.certificate)?);
    let outside = outside.agreement(Agreement::Majority).build()?;
    eventually("the gateway has the routes", async || round(&outside, "routed", "w0").await).await?;
    sandbox
        .plugin(&["ctl", "demo", "cluster", "status"])
        .await
        .context("inside a pod, which trusts only the cluster's CA")?;

    let traffic = Traffic::begin(outside.clone(), outside.clone());
    sandbox.kubectl(&["delete", "pod", &leader]).await?;
    sandbox.wait(&format!("pod/{leader}"), "condition=Ready").await?;
    traffic.end(&outside).await?;
    sandbox.passed().await
}

/// The headers and the body with which a proxy answers a browser that asks this host for the current list of a series.
async fn ask_as_browser(proxy: SocketAddr, host: &str, series: &str) -> Result<String> {
    let request = GetShapeRequest { round: Some(Round::Series(series.to_owned())), ..GetShapeRequest::default() };
    let message = request.encode_to_vec();
    // The frame of gRPC-Web. So short a request consists of ASCII.
    let body = [&[0, 0, 0, 0, u8::try_from(message.len())?], &message[..]].concat();
    let mut command = Command::new("curl");
    command.args(["--silent", "--include", "--noproxy", "*", "--data-binary", "@-"]);
    for header in [&format!("host: {host}"), "origin: https://app.example", "content-type: application/grpc-web+proto"]
    {
        command.args(["--header", header]);
    }
    command.arg(format!("http://{proxy}/silhouette.v1.Retrieval/GetShape"));
    Ok(String::from_utf8_lossy(&output(command, str::from_utf8(&body)?).await?.stdout).to_lowercase())
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn browsers_and_programs_outside_reach_the_public_list_of_mirrors_through_every_route() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    let gateway = Traefik::start(&sandbox).await?;
    let values = json!({
        "mirrors": { "series": ["private"], "origins": ["https://app.example"] },
        "mirrorIngress": { "hostname": "ingress.example" },
        "mirrorHttpRoute": { "parentRefs": [{ "name": "public" }], "hostnames": ["route.example"] },
        "mirrorTlsRoute": { "parentRefs": [{ "name": "public" }], "hostname": gateway.host },
    });
    let publisher = install_mirrors(&sandbox, 1, &["--set-json", &values.to_string()]).await?;
    for series in ["private", "blocklist"] {
        publish(&publisher.series(series), 1).await?;
    }

    let outside = Client::builder().endpoint(format!("{}:{}", gateway.host, gateway.port));
    let outside = outside.ca_certificate(sandbox.trust().await?);
    let (stranger, known) = (outside.clone().build()?, outside.token_file(sandbox.token("publisher").await?).build()?);
    for (client, series) in [(&stranger, "blocklist"), (&known, "private")] {
        let look_up = async || Ok(client.series(series).get("7.example").await?);
        let value = eventually(&format!("the TLSRoute leads to {series}"), look_up).await?;
        ensure!(value.as_deref() == Some(b"1"), "{series} has {value:?}");
    }
    let refused = stranger.series("private").get("7.example").await;
    ensure!(refused.is_err(), "a stranger has read the private series");

    for host in ["ingress.example", "route.example"] {
        eventually(&format!("{host} leads to the public list"), async || {
            let answer = ask_as_browser(gateway.web, host, "blocklist").await?;
            let is_readable = answer.contains("access-control-allow-origin: https://app.example");
            ensure!(is_readable && answer.contains("blocklist/1"), "{answer}");
            Ok(())
        })
        .await?;
        let answer = ask_as_browser(gateway.web, host, "private").await?;
        ensure!(answer.contains("grpc-status") && !answer.contains("private/1"), "{answer}");
    }
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "for other IP families: make test-ipv6"]
async fn a_service_answers_in_every_ip_family_of_its_kubernetes() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.apply(3, &["--set", "network.ipFamilyPolicy=PreferDualStack"]).await?;
    sandbox.settled(3).await?;
    let (uid, pairs) = sandbox.publish("families").await?;
    let addresses = sandbox.kubectl(&["get", "service/demo", "-o", "jsonpath={.spec.clusterIPs[*]}"]).await?;
    let of_pod = sandbox.kubectl(&["get", "pod/demo-0", "-o", "jsonpath={.status.podIPs[*].ip}"]).await?;
    ensure!(addresses.split(' ').count() == of_pod.split(' ').count(), "{addresses} for pods such as {of_pod}");
    for address in addresses.split(' ') {
        let endpoint = SocketAddr::new(address.parse()?, 7601).to_string();
        let client = Client::builder().endpoint(&endpoint).discover_members(false).build()?;
        check_answers(&client, uid, &pairs, Mode::Pir).await.context(endpoint)?;
        println!("answered at {address}");
    }
    sandbox.passed().await
}
