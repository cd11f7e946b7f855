//! The names by which clients and nodes reach the nodes, and which their certificate therefore needs.

use std::{collections::BTreeSet, net::IpAddr, slice};

use kube::ResourceExt as _;

use crate::{
    api::{NameKind, SilhouetteCluster, TlsMode},
    desired::MAX_VOTERS,
    resources,
};

const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// The hosts of a certificate that the operator issues or requests.
pub(super) fn requested(cluster: &SilhouetteCluster) -> Vec<String> {
    let omitted = cluster.spec.tls.certificate_template.as_ref().map(|template| &*template.omitted_names);
    let mut hosts = generated(cluster, omitted.unwrap_or_default());
    for other in configured(cluster, MAX_VOTERS) {
        if !hosts.contains(&other) {
            hosts.push(other);
        }
    }
    hosts
}

/// The names of the Services, and for tunnels and commands in a pod the local ones. `cluster.local` is the default
/// domain of a Kubernetes cluster.
fn generated(cluster: &SilhouetteCluster, omitted: &[NameKind]) -> Vec<String> {
    let (name, namespace) = (cluster.name_any(), cluster.namespace().unwrap_or_default());
    let has = |kind| !omitted.contains(&kind);
    let headless = resources::headless_service(&name);
    let services = [resources::main(&name), resources::retrieval_service(&name), headless.clone()];
    let mut pods = vec![format!("*.{headless}")];
    if !has(NameKind::Wildcards) {
        // For the largest cluster, so that new pods need no new certificate.
        pods = (0..MAX_VOTERS).map(|ordinal| format!("{name}-{ordinal}.{headless}")).collect();
    }
    let mut hosts = Vec::new();
    for service in services.iter().chain(&pods).filter(|_| has(NameKind::Services)) {
        if has(NameKind::Short) {
            // Clients refuse a certificate with a wildcard directly below a top-level name.
            hosts.extend(services.contains(service).then(|| service.clone()));
            hosts.push(format!("{service}.{namespace}"));
        }
        hosts.extend([".svc", ".svc.cluster.local"].map(|domain| format!("{service}.{namespace}{domain}")));
    }
    if has(NameKind::Loopback) {
        hosts.extend(LOOPBACK.map(str::to_owned));
    }
    hosts
}

/// The hosts of the certificate that the operator issues to mirrors: the names of their Service, the local ones, and
/// `mirrors.names`. `node_hosts` are left out, since they make a certificate that of a node.
pub(super) fn of_mirrors(cluster: &SilhouetteCluster, node_hosts: &BTreeSet<String>) -> BTreeSet<String> {
    let (service, namespace) = (resources::mirror(&cluster.name_any()), cluster.namespace().unwrap_or_default());
    let qualified = ["", ".svc", ".svc.cluster.local"].map(|domain| format!("{service}.{namespace}{domain}"));
    let listed = cluster.spec.mirrors.iter().flat_map(|mirrors| mirrors.names.iter().flatten());
    let names = listed
        .map(|name| normal_form(name))
        .filter(|name| !node_hosts.iter().any(|host| covers(slice::from_ref(name), host)));
    [service].into_iter().chain(qualified).chain(LOOPBACK.map(str::to_owned)).chain(names).collect()
}

/// The addresses that this many pods advertise, if the spec sets them, and `tls.names`.
fn configured(cluster: &SilhouetteCluster, pods: u32) -> impl Iterator<Item = String> {
    let advertised = (0..pods).filter_map(|ordinal| {
        let address = cluster.spec.network.as_ref()?.advertised(&format!("{}-{ordinal}", cluster.name_any()))?;
        Some(address.rsplit_once(':')?.0.to_owned())
    });
    advertised.chain(cluster.spec.tls.names.iter().map(|name| normal_form(name)))
}

/// As certificates show addresses: otherwise each comparison would find a difference.
fn normal_form(name: &str) -> String {
    name.parse::<IpAddr>().map_or_else(|_| name.to_owned(), |address| address.to_string())
}

/// The hosts that clients may use with the present certificate, and could not with the next one.
pub(super) fn lost(cluster: &SilhouetteCluster, present: &[String], next: &[String]) -> Vec<String> {
    let mut used =
        if cluster.spec.tls.mode == TlsMode::Provided { in_use(cluster, present) } else { requested(cluster) };
    used.extend(advertised(cluster));
    used.retain(|host| covers(present, host) && !covers(next, host));
    used.sort();
    used.dedup();
    used
}

/// The hosts that pods give to clients, unless the spec sets others. A node refuses files that have lost its own.
fn advertised(cluster: &SilhouetteCluster) -> impl Iterator<Item = String> {
    let (name, namespace) = (cluster.name_any(), cluster.namespace().unwrap_or_default());
    let is_set = cluster.spec.network.as_ref().is_some_and(|network| network.advertised_address.is_some());
    let ordinals = (0..cluster.spec.replicas).filter(move |_| !is_set);
    ordinals.map(move |ordinal| format!("{name}-{ordinal}.{}.{namespace}.svc", resources::headless_service(&name)))
}

/// The hosts that a provided certificate has to keep. Unless `tls.names` lists them, they are all that the present one
/// has, apart from those that the operator once added by itself.
fn in_use(cluster: &SilhouetteCluster, present: &[String]) -> Vec<String> {
    let (name, namespace) = (cluster.name_any(), cluster.namespace().unwrap_or_default());
    let mut hosts = vec![format!("{}.{namespace}.svc", resources::main(&name))];
    hosts.extend(configured(cluster, cluster.spec.replicas));
    if cluster.spec.tls.names.is_empty() {
        let generated = generated(cluster, &[]);
        let was_generated = generated.iter().all(|host| present.contains(host));
        hosts.extend(present.iter().filter(|host| !(was_generated && generated.contains(host))).cloned());
    }
    hosts
}

/// Whether a certificate with these hosts is valid for a host.
fn covers(hosts: &[String], host: &str) -> bool {
    let wildcard = host.split_once('.').map(|(_, parent)| format!("*.{parent}"));
    let fits = |name: &str| hosts.iter().any(|known| known.eq_ignore_ascii_case(name));
    fits(host) || wildcard.is_some_and(|wildcard| fits(&wildcard))
}

/// The host by which nodes recognise each other if their certificate has no URI of Silhouette. Everyone who has a
/// certificate for it is a node, so it is never a name that other certificates have too, such as a company's wildcard.
pub(super) fn of_nodes(cluster: &SilhouetteCluster, hosts: &[String]) -> Option<String> {
    let (name, namespace) = (cluster.name_any(), cluster.namespace().unwrap_or_default());
    let service = format!("{}.{namespace}.svc", resources::main(&name));
    let is_specific = |host: &String| host.contains('.') && !host.contains('*') && host.parse::<IpAddr>().is_err();
    let specific = hosts.iter().map(|host| host.to_ascii_lowercase()).filter(is_specific);
    let is_local = |host: &String| host.split('.').any(|label| label == "localhost");
    let listed = |host: &String| cluster.spec.tls.names.iter().position(|name| name.eq_ignore_ascii_case(host));
    specific
        .filter(|host| !is_local(host))
        .min_by_key(|host| (!host.starts_with(&service), listed(host).unwrap_or(usize::MAX)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn cluster(tls: &Value) -> SilhouetteCluster {
        let spec = json!({ "replicas": 1, "image": { "name": "s:1" }, "storage": { "size": "1Gi" }, "tls": tls });
        let mut cluster = SilhouetteCluster::new("demo", serde_json::from_value(spec).expect("a spec"));
        cluster.metadata.namespace = Some("graphs".to_owned());
        cluster
    }

    fn hosts(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn a_template_leaves_kinds_of_names_out() {
        let without = |omitted: Value| {
            let template = json!({ "omittedNames": omitted });
            requested(&cluster(
                &json!({ "mode": "CertManager", "names": ["s.example"], "certificateTemplate": template }),
            ))
        };
        assert_eq!(without(json!([])).len(), 3 * 4 + 3 + 3 + 1);
        let strict = without(json!(["Loopback", "Short", "Wildcards"]));
        assert!(strict.iter().all(|host| host.contains(".graphs.svc") && !host.contains('*') || host == "s.example"));
        assert!(covers(&strict, "demo-4.demo-headless.graphs.svc") && covers(&strict, "demo.graphs.svc"));
        assert_eq!(without(json!(["Loopback", "Services"])), ["s.example"]);
    }

    #[test]
    fn a_provided_certificate_keeps_its_hosts_unless_the_spec_lists_those_in_use() {
        let present = hosts("demo.graphs.svc *.demo-headless.graphs.svc a.corp.example b.corp.example");
        let lost = |names: Value, next: &str| {
            lost(&cluster(&json!({ "mode": "Provided", "names": names })), &present, &hosts(next))
        };
        let next = "demo.graphs.svc *.demo-headless.graphs.svc A.corp.example";
        assert_eq!(lost(json!([]), next), ["b.corp.example"]);
        assert!(lost(json!(["a.corp.example"]), next).is_empty());
        assert!(lost(json!([]), "demo.graphs.svc *.demo-headless.graphs.svc *.corp.example").is_empty());
        assert_eq!(
            lost(json!(["a.corp.example"]), "demo.graphs.svc a.corp.example"),
            ["demo-0.demo-headless.graphs.svc"]
        );
    }

    #[test]
    fn a_provided_certificate_need_not_have_all_hosts_of_a_managed_one() {
        let managed = requested(&cluster(&json!({ "mode": "Managed" })));
        let provided = cluster(&json!({ "mode": "Provided" }));
        assert!(lost(&provided, &managed, &hosts("demo.graphs.svc *.demo-headless.graphs.svc")).is_empty());
        assert_eq!(lost(&provided, &managed, &hosts("*.demo-headless.graphs.svc")), ["demo.graphs.svc"]);
    }

    #[test]
    fn a_template_cannot_take_away_the_host_that_a_node_advertises() {
        let template = json!({ "omittedNames": ["Services"] });
        let mut cluster = cluster(&json!({ "mode": "CertManager", "certificateTemplate": template }));
        let (present, next) = (hosts("demo.graphs.svc *.demo-headless.graphs.svc"), hosts("*.corp.example"));
        assert_eq!(lost(&cluster, &present, &next), ["demo-0.demo-headless.graphs.svc"]);
        cluster.spec.network =
            serde_json::from_value(json!({ "advertisedAddress": "{pod}.corp.example:7601" })).expect("valid");
        assert!(lost(&cluster, &present, &next).is_empty());
    }

    #[test]
    fn mirrors_get_the_additional_names_unless_one_would_make_them_nodes() {
        let mut cluster = cluster(&json!({ "mode": "Managed" }));
        cluster.spec.mirrors =
            serde_json::from_value(json!({ "names": ["list.example", "*.corp.example"] })).expect("mirrors");
        let all = of_mirrors(&cluster, &BTreeSet::new());
        assert!(all.contains("list.example") && all.contains("*.corp.example"));
        let fewer = of_mirrors(&cluster, &BTreeSet::from(["nodes.corp.example".to_owned()]));
        assert_eq!(all.difference(&fewer).collect::<Vec<_>>(), ["*.corp.example"]);
    }

    #[test]
    fn mirrors_and_nodes_get_none_of_each_others_names() {
        let mut cluster = cluster(&json!({ "mode": "Managed", "names": ["nodes.example"] }));
        for names in [Value::Null, json!([]), json!(["list.example"])] {
            cluster.spec.mirrors = serde_json::from_value(json!({ "names": names })).expect("mirrors");
            assert!(!of_mirrors(&cluster, &BTreeSet::new()).contains("nodes.example"));
        }
        assert!(of_mirrors(&cluster, &BTreeSet::new()).contains("list.example"));
        assert!(!covers(&requested(&cluster), "list.example"));
    }

    #[test]
    fn nodes_are_never_named_by_a_host_that_others_may_have() {
        let cluster = cluster(&json!({ "mode": "Provided", "names": ["b.example"] }));
        let name = |text| of_nodes(&cluster, &hosts(text));
        assert_eq!(name("localhost a.example b.example demo.graphs.svc").as_deref(), Some("demo.graphs.svc"));
        assert_eq!(name("a.example B.example").as_deref(), Some("b.example"));
        assert_eq!(name("*.example a.example c.example").as_deref(), Some("a.example"));
        assert_eq!(name("*.corp.example demo localhost localhost.localdomain 10.0.0.1"), None);
    }
}
