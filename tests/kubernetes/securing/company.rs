//! Certificates from a company's own authority.

use std::time::{Duration, SystemTime};

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::Secret;
use kube::{
    Api,
    api::{ApiResource, DynamicObject, Patch, PatchParams},
    core::GroupVersionKind,
};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair, SanType,
};
use serde_json::{Value, json};
use silhouette_harness::{binaries::Version, waiting::within};
use silhouette_tests::kubernetes::{Namespace, TIME_LIMIT};

use super::Fixture;

const HOUR: Duration = Duration::from_hours(1);
const DAY: Duration = Duration::from_hours(24);

/// The name by which clients outside reach the nodes.
const OUTSIDE: &str = "silhouette.corp.example";

/// A root, and an intermediate that issues certificates.
pub(super) struct Company {
    root: CertifiedIssuer<'static, KeyPair>,
    intermediate: CertifiedIssuer<'static, KeyPair>,
}

fn valid(mut parameters: CertificateParams, since: Duration, left: Duration) -> CertificateParams {
    let now = SystemTime::now();
    (parameters.not_before, parameters.not_after) = ((now - since).into(), (now + left).into());
    parameters
}

fn authority(name: &str, left: Duration) -> CertificateParams {
    let mut parameters = valid(CertificateParams::default(), 365 * DAY, left);
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    parameters
}

/// A certificate of 24 hours that has only host names.
fn for_hosts(hosts: &[&str]) -> Result<CertificateParams> {
    let mut parameters = CertificateParams::new(hosts.iter().map(ToString::to_string).collect::<Vec<_>>())?;
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    Ok(valid(parameters, HOUR, 23 * HOUR))
}

/// One that also has the URI of a node.
pub(super) fn for_nodes(fixture: &Fixture) -> Result<CertificateParams> {
    let mut parameters = for_hosts(&[&fixture.service(), OUTSIDE])?;
    let uri = format!("spiffe://silhouette/{}.demo/node", fixture.namespace.name());
    parameters.subject_alt_names.push(SanType::URI(uri.try_into()?));
    Ok(parameters)
}

impl Company {
    pub(super) fn new() -> Result<Self> {
        let root = CertifiedIssuer::self_signed(authority("Root", 365 * DAY), KeyPair::generate()?)?;
        let intermediate = CertifiedIssuer::signed_by(authority("Issuing 1", 365 * DAY), KeyPair::generate()?, &root)?;
        Ok(Self { root, intermediate })
    }

    /// Puts a new certificate into a Secret, and returns its chain.
    pub(super) async fn issue(&self, fixture: &Fixture, secret: &str, parameters: CertificateParams) -> Result<String> {
        let key = KeyPair::generate()?;
        let chain = parameters.signed_by(&key, &self.intermediate)?.pem() + &self.intermediate.pem();
        let data = json!({ "tls.crt": chain, "tls.key": key.serialize_pem(), "ca.crt": self.root.pem() });
        let secret =
            json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": secret }, "stringData": data });
        fixture.namespace.apply(&secret.to_string()).await?;
        Ok(chain)
    }
}

/// Delivers files until they have this certificate and these `nodes`, and the operator has nothing left to do.
async fn until_installed(fixture: &Fixture, chain: &str, nodes: &Value) -> Result<()> {
    within(TIME_LIMIT, "the certificate is installed", async || {
        fixture.deliver().await?;
        let (files, rules, ready) = (fixture.files().await?, fixture.rules().await?, fixture.condition("Ready").await?);
        ensure!(files["tls.crt"] == chain && rules["nodes"] == *nodes && ready.status == "True", "{ready:?} {rules}");
        Ok(())
    })
    .await
}

async fn provided() -> Result<Fixture> {
    Fixture::new(Namespace::new().await?, &json!({ "mode": "Provided", "secretName": "own" })).await
}

#[tokio::test(flavor = "multi_thread")]
async fn renewals_lock_no_client_out_and_expiry_is_judged_by_the_whole_chain() -> Result<()> {
    let (mut fixture, mut company) = (provided().await?, Company::new()?);
    let service = fixture.service();
    let good = for_hosts(&[&service, OUTSIDE])?;
    let first = company.issue(&fixture, "own", good.clone()).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    fixture.until_reported("Degraded", "InReserve", "").await?;

    let (mut for_clients, mut expired, mut early) = (good.clone(), good.clone(), good.clone());
    for_clients.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    expired.not_after = (SystemTime::now() - HOUR / 2).into();
    early.not_before = (SystemTime::now() + HOUR).into();
    for (parameters, complaint) in [
        (for_hosts(&[&service])?, "tls.crt lacks silhouette.corp.example"),
        (for_clients, "must allow both server and client authentication"),
        (expired, "tls.crt expired at"),
        (early, "tls.crt is not valid before"),
        (for_hosts(&["*.corp.example"])?, "or a host with a domain and without a wildcard"),
    ] {
        company.issue(&fixture, "own", parameters).await?;
        fixture.until_reported("Encrypted", "TlsOnly", complaint).await?;
        ensure!(fixture.files().await?["tls.crt"] == first, "it was installed: {complaint}");
    }

    company.issue(&fixture, "own", valid(good.clone(), 21 * HOUR, 3 * HOUR)).await?;
    fixture.until_reported("Degraded", "CertificateExpires", "the nodes' certificate expires at").await?;
    company.intermediate =
        CertifiedIssuer::signed_by(authority("Issuing 2", 3 * DAY), KeyPair::generate()?, &company.root)?;
    company.issue(&fixture, "own", good).await?;
    fixture
        .until_reported("Degraded", "CertificateExpires", "the issuer \"Issuing 2\" of the nodes' certificate")
        .await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_authority_that_is_renewed_with_its_key_replaces_the_old_one() -> Result<()> {
    let (mut fixture, mut company) = (provided().await?, Company::new()?);
    company.issue(&fixture, "own", for_nodes(&fixture)?).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;

    let key = KeyPair::from_pem(&company.root.key().serialize_pem())?;
    company.root = CertifiedIssuer::self_signed(authority("Root", 730 * DAY), key)?;
    let renewed = company.issue(&fixture, "own", for_nodes(&fixture)?).await?;
    until_installed(&fixture, &renewed, &Value::Null).await?;
    within(TIME_LIMIT, "the old authority is removed", async || {
        fixture.deliver().await?;
        ensure!(fixture.files().await?["ca.crt"].trim() == company.root.pem().trim(), "it is still trusted");
        Ok(())
    })
    .await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_grace_period_of_clients_ends_before_the_certificate_does() -> Result<()> {
    let mut fixture = provided().await?;
    Company::new()?.issue(&fixture, "own", valid(for_nodes(&fixture)?, DAY, HOUR / 6)).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    let next = Company::new()?.issue(&fixture, "own", for_nodes(&fixture)?).await?;
    until_installed(&fixture, &next, &Value::Null).await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revocation_list_that_nodes_do_not_get_is_reported() -> Result<()> {
    let mut fixture = provided().await?;
    Company::new()?.issue(&fixture, "own", for_nodes(&fixture)?).await?;
    let _operator = fixture.operator(&[]).await?;
    fixture.run(Version::Current).await?;
    let secrets = fixture.namespace.api::<Secret>();
    for name in ["crl.pem", "ca.crl", "issuing.crl.pem"] {
        let set = async |content: Value| {
            secrets.patch("own", &PatchParams::default(), &Patch::Merge(json!({ "data": { name: content } }))).await
        };
        set(json!("bGlzdA==")).await?;
        fixture.until_reported("Degraded", "RulesWithheld", "do not get the revocation list").await?;
        set(Value::Null).await?;
        fixture.until_reported("Degraded", "InReserve", "").await?;
    }
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_request_to_cert_manager_follows_its_template() -> Result<()> {
    let template = json!({
        "subject": { "organizations": ["Corp"] }, "commonName": OUTSIDE, "duration": "24h", "renewBefore": "8h",
        "privateKey": { "algorithm": "RSA", "size": 3072, "encoding": "PKCS8" },
        "omittedNames": ["Loopback", "Short", "Wildcards", "URI"], "secretTemplate": { "labels": { "team": "a" } },
    });
    let tls = json!({ "mode": "CertManager", "issuerRef": { "name": "corp" }, "names": [OUTSIDE], "certificateTemplate": template });
    let mut fixture = Fixture::new(Namespace::new().await?, &tls).await?;
    fixture.allow_certificates().await?;
    let _operator = fixture.operator(&[]).await?;
    let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("cert-manager.io", "v1", "Certificate"));
    let requests =
        Api::<DynamicObject>::namespaced_with(fixture.namespace.client().clone(), fixture.namespace.name(), &kind);
    let requested = async || Ok::<_, anyhow::Error>(requests.get("demo").await?.data["spec"].take());
    let mut request = within(TIME_LIMIT, "a certificate is requested", requested).await?;
    let hosts: Vec<String> = serde_json::from_value(request["dnsNames"].take())?;
    ensure!(hosts.iter().all(|host| host == OUTSIDE || (host.contains(".svc") && !host.contains('*'))), "{hosts:?}");
    let expected = json!({
        "secretName": "demo-issued", "secretTemplate": { "labels": { "team": "a" } },
        "issuerRef": { "name": "corp", "kind": "Issuer", "group": "cert-manager.io" },
        "subject": { "organizations": ["Corp"] }, "commonName": OUTSIDE, "dnsNames": null,
        "usages": ["digital signature", "server auth", "client auth"],
        "privateKey": { "algorithm": "RSA", "size": 3072, "encoding": "PKCS8", "rotationPolicy": "Always" },
        "duration": "24h0m0s", "renewBefore": "8h0m0s",
    });
    ensure!(request == expected, "{request:#}");
    let denied = json!({ "type": "Issuing", "status": "False", "reason": "Denied", "message": "no policy allows it" });
    let status = json!({ "status": { "conditions": [denied] } });
    requests.patch("demo", &PatchParams::default(), &Patch::Merge(status)).await?;
    fixture.until_reported("Stalled", "CertificateRefused", "Denied: no policy allows it").await?;
    requests.patch("demo", &PatchParams::default(), &Patch::Merge(json!({ "status": null }))).await?;

    let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
    let company = Company::new()?;
    company.issue(&fixture, "demo-issued", for_hosts(&hosts)?).await?;
    fixture.run(Version::Current).await?;

    // An eighth of its time is left, which is late unless the issuer was asked to wait even longer.
    company.issue(&fixture, "demo-issued", valid(for_hosts(&hosts)?, 21 * HOUR, 3 * HOUR)).await?;
    fixture.until_reported("Degraded", "CertificateExpires", "").await?;
    fixture.edit(&json!({ "spec": { "tls": { "certificateTemplate": { "renewBefore": "2h" } } } })).await?;
    fixture.until_reported("Degraded", "InReserve", "").await?;

    fixture.edit(&json!({ "spec": { "tls": { "certificateTemplate": { "subject": null } } } })).await?;
    within(TIME_LIMIT, "the subject is no longer requested", async || {
        ensure!(requested().await?.get("subject").is_none(), "it still is");
        Ok(())
    })
    .await?;
    fixture.passed();
    Ok(())
}
