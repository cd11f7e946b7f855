//! Properties of the objects of every resource.

use serde_json::{Value, json};

use super::{CHILDREN, FULL, MINIMAL, children, cluster, objects, set};
use crate::{
    api::{ByteQuantity, NetworkPolicyMode, PodUser, SilhouetteCluster},
    context::Context,
    ids::Ordinal,
    mock_api_server::MockApiServer,
    nodes::Timeouts,
    observed::Child,
    resources::{Children, ResourcesError},
};

/// Maximum length of label values and names of Services.
const MAX_LENGTH: usize = 63;

#[test]
fn the_longest_name_of_a_resource_leaves_room_for_all_others() {
    let name = "a".repeat(40);
    let mut cluster = cluster(FULL);
    cluster.metadata.name = Some(name.clone());
    for (kind, object) in objects(&cluster) {
        let name = object["metadata"]["name"].as_str().expect("each has a name");
        assert!(name.len() <= MAX_LENGTH, "{kind} {name} has {} characters", name.len());
    }
    let claim = crate::resources::claim(&name, Ordinal(4));
    assert!(claim.len() <= MAX_LENGTH, "{claim}");
    // The StatefulSet controller sets a label with its name and a hash of ten characters.
    let revision = format!("{name}-0123456789");
    assert!(revision.len() <= MAX_LENGTH, "{revision}");
}

#[test]
fn selectors_use_only_the_cluster_label() {
    let alone = json!({ "silhouette.dev/cluster": "demo" });
    for text in [MINIMAL, FULL] {
        for (kind, object) in objects(&cluster(text)) {
            let spec = &object["spec"];
            match kind {
                "headless-service" | "service" | "retrieval-service" => assert_eq!(spec["selector"], alone, "{kind}"),
                "networkpolicy" => assert_eq!(spec["podSelector"], json!({ "matchLabels": alone })),
                "statefulset" | "poddisruptionbudget" => {
                    assert_eq!(spec["selector"], json!({ "matchLabels": alone }), "{kind}");
                }
                "serviceaccount" | "configmap" => {}
                _ => panic!("{kind} is new: what does it select?"),
            }
        }
    }
}

#[test]
fn no_object_has_the_instance_label() {
    for (kind, object) in objects(&cluster(FULL)) {
        assert!(!object.to_string().contains("app.kubernetes.io/instance"), "{kind}");
    }
}

#[test]
fn the_resource_owns_every_object() {
    for (kind, object) in objects(&cluster(FULL)) {
        let owners = object["metadata"]["ownerReferences"].as_array().expect("it has owners");
        assert_eq!(owners.len(), 1, "{kind}");
        assert_eq!(owners[0]["uid"], "5b1f1a34-6a0e-4d1c-9a55-0a4a3f1d7f10", "{kind}");
        assert_eq!(owners[0]["controller"], true, "{kind}");
    }
}

#[test]
fn the_same_resource_asks_for_the_same_objects() {
    for text in [MINIMAL, FULL] {
        assert_eq!(objects(&cluster(text)), objects(&cluster(text)));
    }
}

#[test]
fn the_template_for_claims_never_changes() {
    let claims = |cluster: &_| set(&children(cluster), 3)["spec"]["volumeClaimTemplates"].clone();
    let before = cluster(FULL);
    let mut after = before.clone();
    after.spec.image.name = "registry.example/silhouette-server:0.11.0".to_owned();
    after.spec.resources.memory = ByteQuantity::from("16Gi");
    after.spec.pod_template.0.clear();
    assert_ne!(objects(&before), objects(&after), "other fields change");
    assert_eq!(claims(&before), claims(&after));
}

fn inheriting(metadata: Value) -> SilhouetteCluster {
    let mut cluster = cluster(MINIMAL);
    cluster.spec.inherited_metadata = Some(serde_json::from_value(metadata).expect("labels and annotations"));
    cluster
}

#[test]
fn every_object_inherits_labels_and_annotations_beside_its_own() {
    let labels = json!({ "team": "graphs", "app.kubernetes.io/name": "other" });
    let inheriting = inheriting(json!({ "labels": labels, "annotations": { "example.org/cost": "7" } }));
    for ((kind, object), (_, mut expected)) in objects(&inheriting).into_iter().zip(objects(&cluster(MINIMAL))) {
        expected["metadata"]["labels"]["team"] = json!("graphs");
        expected["metadata"]["annotations"]["example.org/cost"] = json!("7");
        assert_eq!(object["metadata"], expected["metadata"], "{kind}");
        assert_eq!(object["spec"]["template"], expected["spec"]["template"], "no pod restarts");
    }
    let claim = &set(&children(&inheriting), 3)["spec"]["volumeClaimTemplates"][0]["metadata"];
    assert_eq!((&claim["labels"]["team"], &claim["annotations"]["example.org/cost"]), (&json!("graphs"), &json!("7")));
}

#[test]
fn an_empty_section_of_inherited_metadata_changes_nothing() {
    assert_eq!(objects(&inheriting(json!({}))), objects(&cluster(MINIMAL)));
}

#[test]
fn the_pod_template_takes_precedence_over_inherited_labels() {
    let mut cluster = inheriting(json!({ "labels": { "team": "graphs", "tier": "data" } }));
    cluster.spec.pod_template.0.insert("metadata".to_owned(), json!({ "labels": { "tier": "pods" } }));
    let pod = json!({ "metadata": { "name": "demo-0", "labels": { "tier": "pods" } } });
    let patches = children(&cluster).pods([&serde_json::from_value(pod).expect("a pod")]);
    assert_eq!(patches[0].patch["metadata"]["labels"], json!({ "team": "graphs" }));
}

#[test]
fn a_new_configuration_changes_the_object_and_the_template() {
    let before = cluster(MINIMAL);
    let mut after = before.clone();
    after.spec.rounds.max_bytes = Some(ByteQuantity::from("1Gi"));
    let (before, after) = (children(&before), children(&after));
    assert_ne!(before.name(Child::ConfigMap), after.name(Child::ConfigMap));
    for children in [before, after] {
        let name = json!(children.name(Child::ConfigMap));
        let set = set(&children, 3);
        assert_eq!(set["spec"]["template"]["spec"]["volumes"][0]["configMap"]["name"], name);
        assert_eq!(children.apply(Child::ConfigMap).expect("there is one")["metadata"]["name"], name);
    }
}

#[test]
fn a_new_image_keeps_the_configuration() {
    let before = cluster(MINIMAL);
    let mut after = before.clone();
    after.spec.image.name = "registry.example/silhouette-server:0.11.0".to_owned();
    assert_eq!(children(&before).name(Child::ConfigMap), children(&after).name(Child::ConfigMap));
}

#[test]
fn users_may_keep_their_own_network_policy() {
    let mut cluster = cluster(MINIMAL);
    cluster.spec.network_policy.mode = NetworkPolicyMode::Disabled;
    let children = children(&cluster);
    let present: Vec<_> = CHILDREN.into_iter().filter(|child| children.apply(*child).is_some()).collect();
    assert_eq!(present, &CHILDREN[..CHILDREN.len() - 1]);
}

#[test]
fn each_child_has_the_expected_name() {
    let children = children(&cluster(FULL));
    for child in CHILDREN {
        let object = children.apply(child).expect("it is asked for");
        assert_eq!(object["metadata"]["name"], children.name(child), "{child:?}");
    }
}

#[test]
fn an_object_without_the_label_or_the_owner_is_foreign() {
    let children = children(&cluster(MINIMAL));
    let may_write = |metadata: Value| children.may_write(&serde_json::from_value(metadata).expect("metadata"));
    let owned_by =
        |uid: &str| json!([{ "apiVersion": "silhouette.dev/v1alpha1", "kind": "X", "name": "demo", "uid": uid }]);
    assert!(!may_write(json!({ "name": "demo" })));
    assert!(!may_write(
        json!({ "labels": { "silhouette.dev/cluster": "another" }, "ownerReferences": owned_by("another") })
    ));
    // The resource was recreated, and its objects were kept.
    assert!(may_write(json!({ "labels": { "silhouette.dev/cluster": "demo" } })));
    // Something else manages an object that merely has the label.
    let of_helm = json!({ "silhouette.dev/cluster": "demo", "app.kubernetes.io/managed-by": "Helm" });
    assert!(!may_write(json!({ "labels": of_helm })));
    assert!(!may_write(
        json!({ "labels": { "silhouette.dev/cluster": "demo" }, "ownerReferences": owned_by("other") })
    ));
    // A user removed the label.
    assert!(may_write(json!({ "ownerReferences": owned_by("5b1f1a34-6a0e-4d1c-9a55-0a4a3f1d7f10") })));
}

#[test]
fn a_disabled_policy_is_observed_only_if_it_may_be_deleted() {
    let mut resource = cluster(MINIMAL);
    let labelled = serde_json::from_value(json!({ "labels": { "silhouette.dev/cluster": "demo" } })).expect("metadata");
    assert!(children(&resource).is_child(Child::NetworkPolicy, &labelled), "it is wanted, and this one is repaired");
    resource.spec.network_policy.mode = NetworkPolicyMode::Disabled;
    let children = children(&resource);
    assert!(!children.is_child(Child::NetworkPolicy, &labelled) && !children.may_delete(&labelled));
    let uid = "5b1f1a34-6a0e-4d1c-9a55-0a4a3f1d7f10";
    let owner = json!([{ "apiVersion": "silhouette.dev/v1alpha1", "kind": "X", "name": "demo", "uid": uid }]);
    let owned = serde_json::from_value(json!({ "ownerReferences": owner })).expect("metadata");
    assert!(children.is_child(Child::NetworkPolicy, &owned) && children.may_delete(&owned));
}

#[test]
fn steps_decide_sizes_and_nothing_else() {
    let children = children(&cluster(MINIMAL));
    let without = |mut object: Value, size: &str| {
        assert!(object["spec"].as_object_mut().expect("a spec").remove(size).is_some());
        object
    };
    assert_eq!(without(set(&children, 1), "replicas"), without(set(&children, 5), "replicas"));
    assert_eq!(without(children.budget(2), "minAvailable"), without(children.budget(4), "minAvailable"));
}

#[test]
fn an_invalid_pod_template_affects_only_the_statefulset() {
    let refusal = |template: Value| {
        let mut cluster = cluster(MINIMAL);
        cluster.spec.pod_template.0 = template.as_object().expect("an object").clone();
        let children = children(&cluster);
        assert!(CHILDREN.into_iter().all(|child| children.apply(child).is_some()), "everything else continues");
        match children.stateful_set(3) {
            Err(ResourcesError::PodTemplate(error)) => error.to_string(),
            other => panic!("{template}: {other:?}"),
        }
    };
    assert_eq!(
        refusal(json!({ "kind": "Pod", "spec": {} })),
        "`podTemplate.kind` is not a valid field: a pod template has only `metadata` and `spec`"
    );
    assert_eq!(
        refusal(json!({ "spec": { "containers": [{ "image": "x" }] } })),
        "`podTemplate.spec.containers[0]` has no `name`, which is needed to merge it"
    );
    assert_eq!(
        refusal(json!({ "spec": { "terminationGracePeriodSeconds": 0 } })),
        "`podTemplate.spec.terminationGracePeriodSeconds` is invalid: a node needs at least 30 s to transfer \
         leadership and finish its calls"
    );
}

#[test]
fn pods_have_a_minimum_of_domains_only_if_the_spec_has_one() {
    let minimums = |text, min_domains| {
        let mut cluster = cluster(text);
        cluster.spec.scheduling.topology[0].min_domains = min_domains;
        let constraints = set(&children(&cluster), 3)["spec"]["template"]["spec"]["topologySpreadConstraints"].take();
        constraints.as_array().expect("some").iter().map(|one| one.get("minDomains").cloned()).collect::<Vec<_>>()
    };
    assert_eq!(minimums(FULL, None), [None, None]);
    assert_eq!(minimums(FULL, Some(3)), [Some(json!(3)), None]);
}

#[test]
fn pods_are_always_spread_over_machines() {
    let keys = |topology: Value| {
        let mut cluster = cluster(MINIMAL);
        cluster.spec.scheduling.topology = serde_json::from_value(topology).expect("a topology");
        let set = set(&children(&cluster), 3);
        let constraints =
            set["spec"]["template"]["spec"]["topologySpreadConstraints"].as_array().expect("some").clone();
        constraints.iter().map(|one| one["topologyKey"].as_str().expect("a key").to_owned()).collect::<Vec<_>>()
    };
    let (zone, node) = ("topology.kubernetes.io/zone", "kubernetes.io/hostname");
    assert_eq!(keys(json!([{ "key": zone }])), [zone, node]);
    assert_eq!(keys(json!([{ "key": node }, { "key": zone }])), [node, zone]);
    assert_eq!(keys(json!([])), [node]);
}

#[test]
fn nodes_listen_on_ipv6_if_the_operators_first_address_is_ipv6() {
    let arguments = |operator: Option<&str>| {
        let operator = operator.map(|address| address.parse().expect("an address"));
        let set = set(&children(&cluster(MINIMAL)).for_platform(operator), 3);
        set["spec"]["template"]["spec"]["containers"][0]["args"].to_string()
    };
    for ipv4 in [None, Some("10.0.0.7")] {
        assert!(arguments(ipv4).contains("--http-addr=0.0.0.0:7603") && !arguments(ipv4).contains("[::]"));
    }
    let ipv6 = arguments(Some("fd00::7"));
    for flag in ["--client-addr=[::]:7601", "--peer-addr=[::]:7602", "--http-addr=[::]:7603"] {
        assert!(ipv6.contains(flag) && !ipv6.contains("0.0.0.0"), "{ipv6}");
    }
}

#[tokio::test]
async fn the_operator_is_admitted_only_from_its_own_namespace_or_from_the_one_in_the_spec() {
    let context = Context::without_caches(MockApiServer::default().client(), Timeouts::default());
    for (in_spec, admitted) in [(None, "ns"), (Some("elsewhere"), "elsewhere")] {
        let mut cluster = cluster(MINIMAL);
        cluster.spec.network_policy.operator_namespace = in_spec.map(str::to_owned);
        let policy = context.children(&cluster).expect("all objects").apply(Child::NetworkPolicy).expect("a policy");
        assert_eq!(
            policy["spec"]["ingress"][1]["from"][0]["namespaceSelector"],
            json!({ "matchLabels": { "kubernetes.io/metadata.name": admitted } })
        );
    }
}

#[test]
fn the_platform_chooses_user_ids_when_asked_to() {
    let context = |user: PodUser| {
        let mut cluster = cluster(MINIMAL);
        cluster.spec.security = Some(crate::api::SecuritySection { user });
        set(&children(&cluster), 3)["spec"]["template"]["spec"]["securityContext"].clone()
    };
    assert_eq!(context(PodUser::Fixed)["fsGroup"], 65_532);
    let expected = json!({
        "fsGroupChangePolicy": "OnRootMismatch", "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" },
    });
    assert_eq!(context(PodUser::Platform), expected);
}

#[test]
fn a_node_asks_for_cpu_unless_the_spec_says_how_much() {
    let requests = |cpu: Value| {
        let mut cluster = cluster(MINIMAL);
        cluster.spec.resources.cpu = serde_json::from_value(cpu).expect("a section");
        set(&children(&cluster), 3)["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"].clone()
    };
    assert_eq!(requests(json!({})), "100m");
    assert_eq!(requests(json!({ "request": "2" })), "2");
    assert_eq!(requests(json!({ "limit": "50m" })), json!(null), "the limit is the request");
}

#[test]
fn a_resource_that_was_never_applied_has_no_objects() {
    let mut cluster = cluster(MINIMAL);
    cluster.metadata.uid = None;
    let error = Children::of(&cluster).expect_err("objects need an owner");
    assert_eq!(error.to_string(), "the resource has no uid: it was not read from an API server");
}
