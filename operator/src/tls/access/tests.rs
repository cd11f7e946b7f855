use std::time::Duration;

use silhouette_tls::{Authority, ClusterName, Identity, NodeCredentials, NodeFiles, Policy, Subject, VerifiedToken};

use super::*;
use crate::tls::rules::Rules;

const TOKEN: &str = "abcdef0123456789";
const HOLDER: &str = "graphs/worker@2026-01-31T12:00:00Z";

fn name() -> ClusterName {
    "graphs.demo".parse().expect("a name")
}

fn node() -> NodeCredentials {
    let valid = Duration::from_hours(1);
    let ca = Authority::create(&name(), valid).expect("an authority");
    let authority = Authority::read(&ca.certificate, &ca.key).expect("it reads back");
    let issued = authority.issue(&Identity::node(name()), &[], &Authority::valid_for(valid)).expect("a certificate");
    let (certificate, key) = (issued.certificate.as_bytes(), issued.key.as_bytes());
    NodeCredentials::new(&name(), NodeFiles { certificate, key, authorities: ca.certificate.as_bytes() })
        .expect("a node")
}

fn readers<'a>(node: &'a NodeCredentials, nodes: &'a NodesSeen) -> Readers<'a> {
    let authorities = node.authorities.iter().map(|authority| authority.fingerprint.clone()).collect();
    Readers { nodes, chain: node.for_peers(), node_hosts: const { &BTreeSet::new() }, authorities, revoked: Vec::new() }
}

fn access(rules: &Value, revoked: &[&str], readers: &Readers<'_>) -> Access {
    let tls = json!({ "mode": "Managed", "revoked": revoked });
    let spec = json!({ "image": { "name": "s:1" }, "storage": { "size": "1Gi" }, "tls": tls, "access": rules });
    let mut cluster = SilhouetteCluster::new("demo", serde_json::from_value(spec).expect("a spec"));
    cluster.metadata.namespace = Some("graphs".to_owned());
    Access::of(&cluster, "system/operator", readers).expect("the quantities are valid")
}

#[test]
fn accounts_have_the_rights_of_all_their_rules_and_no_others() {
    let rules = json!([
        { "serviceAccount": { "name": "worker" }, "role": "Worker", "worker": "w{completion}", "rounds": ["levels-*"], "storage": "1Gi" },
        { "serviceAccount": { "name": "worker" }, "role": "Reader", "rounds": ["base-*"] },
        { "serviceAccount": { "name": "reader", "namespace": "others" }, "role": "Reader" },
    ]);
    let access = access(&rules, &[TOKEN], &readers(&node(), &NodesSeen::default()));
    let text = Rules::new(&name(), false).with_access(&name(), &access).text().expect("nodes can use it");
    assert!(text.ends_with(&format!("revoked:\n- {TOKEN}\n")) && !text.contains("nodes"), "{text}");
    let policy = Policy::read(text.as_bytes()).expect("it is valid");
    let grants = |account: &str| {
        let subject = Subject::ServiceAccount { account: account.to_owned(), pod: Some("publish-3-x7k2p".to_owned()) };
        let now = SystemTime::now();
        let token = VerifiedToken { id: None, valid_from: now, expires: now, subject, memory: None, open_rounds: None };
        policy.grants_of_token(token).unwrap_or_default()
    };
    let roles = |account| grants(account).iter().map(|grant| grant.rights.role).collect::<Vec<_>>();
    assert_eq!(roles("system/operator"), [Role::Operator]);
    assert_eq!(roles("graphs/worker"), [Role::Worker, Role::Reader]);
    assert_eq!(roles("others/reader"), [Role::Reader]);
    assert_eq!(roles("graphs/reader"), [], "it is in another namespace");
    let worker = grants("graphs/worker").swap_remove(0);
    assert_eq!((worker.rights.worker.as_deref(), worker.memory), (Some("w3"), Some(1 << 30)));
    assert!(worker.rights.cover_round("levels-1") && !worker.rights.cover_round("others-1"));
}

#[test]
fn a_quota_reaches_the_nodes_under_the_name_that_the_last_release_knows() {
    for name in ["storage", "memory"] {
        let rules = json!([{ "serviceAccount": { "name": "a" }, "role": "Reader", "rounds": ["a-*"], name: "1Gi" }]);
        let access = access(&rules, &[], &readers(&node(), &NodesSeen::default()));
        assert_eq!(access.grants.last().expect("the rule has a grant")["memory"], 1 << 30, "{name}");
    }
}

#[test]
fn a_rule_that_nodes_would_refuse_holds_up_no_other_entry() {
    let rules = json!([
        { "serviceAccount": { "name": "graphs/worker" }, "role": "Worker" },
        { "serviceAccount": { "name": "reader" }, "role": "Reader" },
    ]);
    let access = access(&rules, &[TOKEN], &readers(&node(), &NodesSeen::default()));
    let text = Rules::new(&name(), false).with_access(&name(), &access).text().expect("nodes can use it");
    assert!(text.contains("graphs/reader") && text.contains(TOKEN), "{text}");
    assert!(access.withheld[0].starts_with("the rule for graphs/worker is withheld"), "{access:?}");
}

#[test]
fn a_date_that_does_not_exist_holds_up_no_other_entry() {
    let entries = ["graphs/worker@2026-02-31T12:00:00Z", HOLDER];
    let access = access(&json!([]), &entries, &readers(&node(), &NodesSeen::default()));
    assert_eq!(access.revoked, [HOLDER]);
    assert!(access.withheld[0].contains("2026-02-31"), "{access:?}");
}

#[test]
fn nodes_are_not_made_to_refuse_each_other() {
    let (node, mut nodes) = (node(), NodesSeen::default());
    let is_written = |entry: &str, readers: &Readers<'_>| {
        let access = access(&json!([]), &[entry], readers);
        assert_eq!(access.revoked.len() + access.withheld.len(), 1);
        access.withheld.is_empty()
    };
    let (own, issuer) = (node.certificate.fingerprint.as_str(), node.authorities[0].fingerprint.as_str());
    for entry in [own, issuer, "spiffe://silhouette/graphs.demo/node@2999-01-01T00:00:00Z"] {
        assert!(!is_written(entry, &readers(&node, &nodes)), "{entry}");
    }
    let older = "ab".repeat(32);
    let entries = [&*older, "spiffe://silhouette/graphs.demo/node@2001-01-01T00:00:00Z"];
    assert!(entries.iter().all(|entry| is_written(entry, &readers(&node, &nodes))));
    nodes.certificates.insert(Fingerprint::parse(&older));
    assert!(entries.iter().all(|entry| !is_written(entry, &readers(&node, &nodes))), "a node has the older one");
    assert!(is_written(HOLDER, &readers(&node, &nodes)));
    let already = Readers { revoked: vec![entries[1].to_owned()], ..readers(&node, &nodes) };
    assert!(is_written(entries[1], &already), "a renewal takes no revocation back");
}

#[test]
fn a_rule_keeps_its_series_and_its_share_of_open_rounds() {
    let rules = json!([
        { "serviceAccount": { "name": "daily" }, "role": "Publisher", "series": ["blocklist"] },
        { "serviceAccount": { "name": "team" }, "role": "Coordinator", "rounds": ["team/*"], "openRounds": 4 },
    ]);
    let (node, nodes) = (node(), NodesSeen::default());
    let access = access(&rules, &[], &readers(&node, &nodes));
    assert_eq!((&access.grants[1]["series"], &access.grants[2]["openRounds"]), (&json!(["blocklist"]), &json!(4)));
}
