//! Refused specs and their messages.

use anyhow::Result;
use serde_json::{Value, json};
use silhouette_tests::kubernetes::Namespace;

use super::case::{self, FieldValidation, Keep, create, expect_refused, resource, with_spec};

/// A change of the smallest spec that is refused.
struct Refused {
    what: &'static str,
    changes: Value,
    /// The field that is named.
    field: &'static str,
    /// The expected message.
    message: &'static str,
}

impl Refused {
    fn new(what: &'static str, changes: Value, field: &'static str, message: &'static str) -> Self {
        Self { what, changes, field, message }
    }
}

const REPLICAS: &str = "replicas must be 1, 3 or 5: an even number survives no more failures than the odd one below it";
const IMAGE: &str =
    "name a version: the image needs a tag other than 'latest', or a digest, or nodes of one cluster could differ";
const BYTES: &str = "must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G";
const CORES: &str = "must be a number of cores, such as 2, 0.5 or 500m";
const SHARE: &str =
    "rounds.maxBytes must be at most 80 % of resources.memory: the rest is for the log, connections and the program";
const VALUES: &str = "the operators In and NotIn need values, and Exists and DoesNotExist take none";

fn of_top_level_fields() -> Vec<Refused> {
    vec![
        Refused::new("two voters", json!({ "replicas": 2 }), "spec.replicas", REPLICAS),
        Refused::new("four voters", json!({ "replicas": 4 }), "spec.replicas", REPLICAS),
        Refused::new("no voter", json!({ "replicas": 0 }), "spec.replicas", REPLICAS),
        Refused::new("seven voters", json!({ "replicas": 7 }), "spec.replicas", REPLICAS),
        Refused::new("no image", json!({ "image": null }), "spec.image", "Required value"),
        Refused::new("no storage", json!({ "storage": null }), "spec.storage", "Required value"),
        Refused::new("no tls section", json!({ "tls": null }), "spec.tls", "Required value"),
        Refused::new(
            "another way to encrypt",
            json!({ "tls": { "mode": "Own" } }),
            "spec.tls.mode",
            "supported values: \"Disabled\"",
        ),
        Refused::new(
            "certificates without an issuer",
            json!({ "tls": { "mode": "CertManager" } }),
            "spec.tls",
            "tls.issuerRef belongs to tls.mode: CertManager, and is required there",
        ),
        Refused::new(
            "rights without TLS",
            json!({ "access": [{ "serviceAccount": { "name": "reader" }, "role": "Reader" }] }),
            "spec",
            "access needs a tls.mode other than Disabled: without TLS every call is allowed",
        ),
        Refused::new(
            "a template that is a string",
            json!({ "podTemplate": "pod" }),
            "spec.podTemplate",
            "must be of type object",
        ),
    ]
}

fn of_tls_and_access() -> Vec<Refused> {
    const REVOKED: &str = "must be the SHA-256 fingerprint of a certificate, the id of a token, or NAME@TIME";
    const TEMPLATE: &str = "spec.tls.certificateTemplate";
    let revoked = |entry: &str| json!({ "tls": { "mode": "Managed", "revoked": ["abcdef0123456789", entry] } });
    let template = |template: Value| json!({ "tls": { "mode": "CertManager", "issuerRef": { "name": "corp" }, "certificateTemplate": template } });
    let rule = json!({ "serviceAccount": { "name": "reader" }, "role": "Reader", "memory": "1Gi" });
    let storage = json!({ "serviceAccount": { "name": "reader" }, "role": "Reader", "storage": "1Gi" });
    let both = json!({ "serviceAccount": { "name": "a" }, "role": "Reader", "rounds": ["a"], "storage": "1Gi", "memory": "1Gi" });
    vec![
        Refused::new("a revoked name without a time", revoked("graphs/worker"), "spec.tls.revoked[1]", REVOKED),
        Refused::new("a revoked name with a day", revoked("graphs/worker@2026-01-31"), "spec.tls.revoked[1]", REVOKED),
        Refused::new("a fingerprint of SHA-1", revoked(&"ab".repeat(20)), "spec.tls.revoked[1]", REVOKED),
        Refused::new(
            "memory without rounds",
            json!({ "tls": { "mode": "Managed" }, "access": [rule] }),
            "spec.access[0]",
            "a rule with storage or memory needs rounds",
        ),
        Refused::new(
            "storage without rounds",
            json!({ "tls": { "mode": "Managed" }, "access": [storage] }),
            "spec.access[0]",
            "a rule with storage or memory needs rounds",
        ),
        Refused::new(
            "a quota under both names",
            json!({ "tls": { "mode": "Managed" }, "access": [both] }),
            "spec.access[0]",
            "set only storage",
        ),
        Refused::new(
            "a template without cert-manager",
            json!({ "tls": { "mode": "Managed", "certificateTemplate": { "commonName": "demo" } } }),
            "spec.tls",
            "tls.certificateTemplate belongs to tls.mode: CertManager",
        ),
        Refused::new(
            "a duration in days",
            template(json!({ "duration": "90d", "renewBefore": "1h" })),
            "spec.tls.certificateTemplate.duration",
            "must be at least one hour, in hours and minutes",
        ),
        Refused::new(
            "a renewal before the beginning",
            template(json!({ "duration": "24h", "renewBefore": "24h" })),
            TEMPLATE,
            "renewBefore must be shorter than its duration",
        ),
        Refused::new(
            "the size of another algorithm",
            template(json!({ "privateKey": { "size": 2048 } })),
            "spec.tls.certificateTemplate.privateKey",
            "privateKey.size must be 256, 384 or 521 for ECDSA",
        ),
    ]
}

fn of_mirrors_and_secrets() -> Vec<Refused> {
    let provided = |secret| json!({ "mode": "Provided", "secretName": secret });
    vec![
        Refused::new(
            "the name of the operator's Secret",
            json!({ "tls": provided("demo-tls") }),
            "spec.tls.secretName",
            "cannot be NAME-tls",
        ),
        Refused::new(
            "a certificate for clients without TLS",
            json!({ "tls": { "clients": { "secretName": "corp" } } }),
            "spec.tls",
            "tls.clients needs a tls.mode other than Disabled",
        ),
        Refused::new("mirrors of nothing", json!({ "mirrors": {} }), "spec.mirrors", "say what the mirrors serve"),
        Refused::new(
            "a pattern as a series",
            json!({ "mirrors": { "series": ["block*"] } }),
            "spec.mirrors.series",
            "must be names of series",
        ),
        Refused::new(
            "an origin with a path",
            json!({ "mirrors": { "series": ["a"], "origins": ["https://app.example/"] } }),
            "spec.mirrors.origins",
            "must be origins such as https://app.example",
        ),
        Refused::new(
            "mirrors without a certificate",
            json!({ "tls": provided("own"), "mirrors": { "series": ["a"] } }),
            "spec",
            "mirrors cannot share the nodes' certificate",
        ),
    ]
}

fn of_lists() -> Vec<Refused> {
    let list = json!({ "name": "blocklist", "url": "https://feeds.example", "schedule": "@hourly" });
    let with = |field: &str, value: Value| {
        let mut list = list.clone();
        list[field] = value;
        json!({ "lists": [list] })
    };
    vec![
        Refused::new("a flag as a name", with("name", json!("--yes")), "spec.lists[0].name", "name of a series"),
        Refused::new("a file as a URL", with("url", json!("/etc/hosts")), "spec.lists[0].url", "must begin with http"),
        Refused::new(
            "a duration as a schedule",
            with("schedule", json!("1h")),
            "spec.lists[0].schedule",
            "five fields",
        ),
        Refused::new("a key without keys", with("signingKeySecretName", json!("key")), "spec.lists[0]", "need keys"),
        Refused::new("no source", with("url", Value::Null), "spec.lists[0]", "set url, or name a Secret"),
        Refused::new(
            "a file as a key",
            with("publicKey", json!("list.pub")),
            "spec.lists[0].publicKey",
            "64 hexadecimal",
        ),
        Refused::new(
            "only a public key",
            with("publicKey", json!("ab".repeat(32))),
            "spec.lists[0]",
            "needs signingKey",
        ),
        Refused::new("a public list without mirrors", with("public", json!(true)), "spec", "needs mirrors"),
        Refused::new(
            "public downloads of a private list",
            with("publicDownloads", json!(true)),
            "spec.lists[0]",
            "needs public: true",
        ),
        Refused::new("a list twice", json!({ "lists": [list, list] }), "spec.lists[1]", "Duplicate value"),
    ]
}

fn of_sources_and_allowlists() -> Vec<Refused> {
    let file = json!({ "url": "https://feeds.example" });
    let with = |field: &str, value: Value| {
        let mut list = json!({ "name": "blocklist", "sources": [file], "schedule": "@hourly", "keys": "Url" });
        list[field] = value;
        json!({ "lists": [list] })
    };
    let unhashed = |field: &str, value: Value| json!({ "lists": [{ "name": "prices", "url": file["url"], "schedule": "@hourly", field: value }] });
    let (entry, local) = ("spec.lists[0]", json!([file, { "url": "/etc/hosts" }]));
    vec![
        Refused::new("a URL beside sources", with("url", file["url"].clone()), entry, "in each source"),
        Refused::new("a column beside sources", with("column", json!("1")), entry, "in each source"),
        Refused::new("a Secret beside sources", with("secretName", json!("a")), entry, "in each source"),
        Refused::new("no sources", with("sources", json!([])), "spec.lists[0].sources", "at least 1 items"),
        Refused::new("an empty source", with("sources", json!([file, {}])), "sources[1]", "set url, or name a Secret"),
        Refused::new("a file as a source", with("sources", local.clone()), "sources[1].url", "must begin with http"),
        Refused::new("a file as an allowlist", with("allowlists", local), "allowlists[1].url", "must begin with http"),
        Refused::new(
            "an allowlist's URL in a Secret",
            with("allowlists", json!([{ "secretName": "a" }])),
            "allowlists[0].url",
            "Required value",
        ),
        Refused::new("an empty allowed entry", with("allow", json!([""])), "allow[0]", "at least 1 chars"),
        Refused::new("too many allowed entries", with("allow", json!(vec!["a"; 251])), "allow", "at most 250 items"),
        Refused::new("sources without keys", with("keys", Value::Null), entry, "need keys"),
        Refused::new("allowlists without keys", unhashed("allowlists", json!([file])), entry, "need keys"),
        Refused::new("allowed entries without keys", unhashed("allow", json!(["a"])), entry, "need keys"),
    ]
}

#[tokio::test]
async fn the_refusal_of_a_url_does_not_repeat_its_credentials() -> Result<()> {
    let namespace = Namespace::new().await?;
    let url = "feeds.example/?key=confidential";
    let files = json!([{ "url": url }]);
    let list = json!({ "name": "a", "url": url, "sources": files, "allowlists": files, "schedule": "@hourly" });
    let answer = create(&namespace, &with_spec(&json!({ "lists": [list] })), FieldValidation::Strict, Keep::No).await?;
    let refusal = answer.err().map_or_default(|error| error.to_string());
    let fields = ["lists[0].url", "sources[0].url", "allowlists[0].url"];
    anyhow::ensure!(
        fields.iter().all(|field| refusal.contains(field)) && !refusal.contains("confidential"),
        "{refusal}"
    );
    namespace.passed();
    Ok(())
}

fn of_image_and_storage() -> Vec<Refused> {
    let long = "i".repeat(513);
    vec![
        Refused::new(
            "an image without a tag",
            json!({ "image": { "name": "silhouette-server" } }),
            "spec.image.name",
            IMAGE,
        ),
        Refused::new("a port but no tag", json!({ "image": { "name": "host:5000/server" } }), "spec.image.name", IMAGE),
        Refused::new("the latest image", json!({ "image": { "name": "server:latest" } }), "spec.image.name", IMAGE),
        Refused::new("a long image", json!({ "image": { "name": long } }), "spec.image.name", "Too long"),
        Refused::new(
            "an unknown policy",
            json!({ "image": { "pullPolicy": "Often" } }),
            "spec.image.pullPolicy",
            "supported values",
        ),
        Refused::new(
            "a Secret twice",
            json!({ "image": { "pullSecrets": [{ "name": "a" }, { "name": "a" }] } }),
            "spec.image.pullSecrets",
            "Duplicate value",
        ),
        Refused::new("a part of a byte", json!({ "storage": { "size": "1.5" } }), "spec.storage.size", BYTES),
        Refused::new("an unknown unit", json!({ "storage": { "size": "1GB" } }), "spec.storage.size", BYTES),
        Refused::new(
            "a size that is a number",
            json!({ "storage": { "size": 1 } }),
            "spec.storage.size",
            "must be of type string",
        ),
        Refused::new(
            "little storage",
            json!({ "storage": { "size": "512Mi" } }),
            "spec.storage.size",
            "storage.size must be at least 1Gi",
        ),
    ]
}

fn of_resources_and_rounds() -> Vec<Refused> {
    vec![
        Refused::new(
            "little memory",
            json!({ "resources": { "memory": "128Mi" } }),
            "spec.resources.memory",
            "resources.memory must be at least 256Mi",
        ),
        Refused::new("memory of minus one", json!({ "resources": { "memory": "-1" } }), "spec.resources.memory", BYTES),
        Refused::new(
            "cores in words",
            json!({ "resources": { "cpu": { "limit": "two" } } }),
            "spec.resources.cpu.limit",
            CORES,
        ),
        Refused::new(
            "a request above the limit",
            json!({ "resources": { "cpu": { "request": "2", "limit": "1500m" } } }),
            "spec.resources.cpu",
            "resources.cpu.limit must not be less than resources.cpu.request",
        ),
        Refused::new("rounds that fill the memory", json!({ "rounds": { "maxBytes": "2Gi" } }), "spec", SHARE),
        Refused::new(
            "rounds a little too large",
            json!({ "resources": { "memory": "10G" }, "rounds": { "maxBytes": "8001M" } }),
            "spec",
            SHARE,
        ),
        Refused::new(
            "more open rounds than rounds",
            json!({ "rounds": { "limits": { "maxOpenRounds": 5, "maxRounds": 4 } } }),
            "spec.rounds.limits",
            "rounds.limits.maxOpenRounds must not be more than rounds.limits.maxRounds",
        ),
        Refused::new(
            "no pairs",
            json!({ "rounds": { "limits": { "maxPairs": 0 } } }),
            "spec.rounds.limits.maxPairs",
            "should be greater than or equal to 1",
        ),
        Refused::new(
            "large batches",
            json!({ "pir": { "batchQueries": 65 } }),
            "spec.pir.batchQueries",
            "less than or equal to 64",
        ),
    ]
}

fn of_monitoring_network_and_scheduling() -> Vec<Refused> {
    let peer = json!({ "podSelector": {} });
    let expression = |operator: &str, values: Value| {
        let requirement = json!({ "key": "a", "operator": operator, "values": values });
        json!({ "networkPolicy": { "clients": [{ "podSelector": { "matchExpressions": [requirement] } }] } })
    };
    let toleration = |toleration: Value| json!({ "scheduling": { "tolerations": [toleration] } });
    vec![
        Refused::new(
            "an endpoint without a scheme",
            json!({ "monitoring": { "traces": { "endpoint": "collector:4317" } } }),
            "spec.monitoring.traces.endpoint",
            "monitoring.traces.endpoint must be a URL that begins with http:// or https://",
        ),
        Refused::new(
            "an unknown level",
            json!({ "monitoring": { "logs": { "level": "Loud" } } }),
            "spec.monitoring.logs.level",
            "supported values",
        ),
        Refused::new(
            "peers without a policy",
            json!({ "networkPolicy": { "mode": "Disabled", "clients": [peer] } }),
            "spec.networkPolicy",
            "networkPolicy.clients and networkPolicy.metrics need networkPolicy.mode: Managed",
        ),
        Refused::new(
            "an empty peer",
            json!({ "networkPolicy": { "clients": [{}] } }),
            "spec.networkPolicy.clients[0]",
            "name whom you let in: podSelector, namespaceSelector or both",
        ),
        Refused::new("In without values", expression("In", json!([])), "matchExpressions[0]", VALUES),
        Refused::new("Exists with values", expression("Exists", json!(["b"])), "matchExpressions[0]", VALUES),
        Refused::new(
            "a toleration of nothing",
            toleration(json!({ "value": "a" })),
            "spec.scheduling.tolerations[0]",
            "a toleration with operator Equal needs a key",
        ),
        Refused::new(
            "a value that would be ignored",
            toleration(json!({ "key": "a", "operator": "Exists", "value": "b" })),
            "spec.scheduling.tolerations[0]",
            "a toleration with operator Exists takes no value",
        ),
        Refused::new(
            "a time without the effect NoExecute",
            toleration(json!({ "key": "a", "tolerationSeconds": 1, "effect": "NoSchedule" })),
            "spec.scheduling.tolerations[0]",
            "tolerationSeconds needs effect: NoExecute",
        ),
        Refused::new(
            "a topology twice",
            json!({ "scheduling": { "topology": [{ "key": "zone" }, { "key": "zone" }] } }),
            "spec.scheduling.topology",
            "Duplicate value",
        ),
        Refused::new(
            "a minimum of zones that the scheduler would ignore",
            json!({ "scheduling": { "topology": [{ "key": "zone", "minDomains": 3 }] } }),
            "spec.scheduling.topology[0]",
            "minDomains needs whenUnsatisfiable: DoNotSchedule",
        ),
        Refused::new(
            "a minimum of no zones",
            json!({ "scheduling": { "topology": [{ "key": "zone", "whenUnsatisfiable": "DoNotSchedule", "minDomains": 0 }] } }),
            "spec.scheduling.topology[0].minDomains",
            "greater than or equal to 1",
        ),
    ]
}

#[tokio::test]
async fn invalid_specs_are_refused_with_an_explanation() -> Result<()> {
    let namespace = Namespace::new().await?;
    let all = [
        of_top_level_fields(),
        of_tls_and_access(),
        of_mirrors_and_secrets(),
        of_lists(),
        of_sources_and_allowlists(),
        of_image_and_storage(),
        of_resources_and_rounds(),
        of_monitoring_network_and_scheduling(),
    ];
    let mut outcomes = Vec::new();
    for Refused { what, changes, field, message } in all.into_iter().flatten() {
        let answer = create(&namespace, &with_spec(&changes), FieldValidation::Strict, Keep::No).await?;
        outcomes.push(expect_refused(what, answer, field, message));
    }
    case::all(outcomes)?;
    namespace.passed();
    Ok(())
}

const LONG_NAME: &str = "the name must have at most 40 characters: names of pods, Services and labels are made from it";
const ODD_NAME: &str = "the name must begin with a lower-case letter and have only lower-case letters, digits and '-': Services are named after it";

#[tokio::test]
async fn names_that_are_invalid_for_child_objects_are_refused_with_a_message() -> Result<()> {
    let namespace = Namespace::new().await?;
    let cases = [
        ("a".repeat(41), LONG_NAME),
        ("a".repeat(63), LONG_NAME),
        ("1demo".to_owned(), ODD_NAME),
        ("demo.example".to_owned(), ODD_NAME),
    ];
    let mut outcomes = Vec::new();
    for (name, message) in cases {
        let resource = resource(&json!({ "metadata": { "name": name } }));
        let answer = create(&namespace, &resource, FieldValidation::Strict, Keep::No).await?;
        outcomes.push(expect_refused(&name, answer, &name, message));
    }
    case::all(outcomes)?;
    namespace.passed();
    Ok(())
}
