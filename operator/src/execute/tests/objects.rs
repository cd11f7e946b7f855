//! Tests of applies, and that those from stale observations have no effect.

use serde_json::{Value, json};

use super::outcome;
use crate::{
    execute::{Outcome, objects::Objects},
    labels,
    mock_api_server::MockApiServer,
    observed::Child,
    resources::Children,
};

/// The objects of a resource with three replicas.
const RESOURCE: &str = r#"
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata: { name: demo, namespace: ns, uid: r1 }
spec:
  replicas: 3
  image: { name: "silhouette:0.9.0" }
  storage: { size: 1Gi }
  tls: { mode: Disabled }
"#;

fn with_objects(api_server: &MockApiServer) -> (kube::Client, Children) {
    let resource = serde_yaml::from_str(RESOURCE).expect("a resource");
    (api_server.client(), Children::of(&resource).expect("its objects"))
}

fn ours() -> Value {
    json!({ "silhouette.dev/cluster": "demo" })
}

/// An object of the same name that does not belong to the cluster.
fn theirs(mut object: Value) -> Value {
    object["metadata"]["labels"] = json!({ "silhouette.dev/cluster": "another" });
    object
}

fn set(version: &str, replicas: u32) -> Value {
    json!({
        "metadata": {
            "name": "demo", "uid": "s1", "resourceVersion": version, "labels": ours(),
        },
        "spec": { "replicas": replicas, "selector": {}, "serviceName": "demo", "template": {} },
    })
}

fn budget(version: &str, min_available: &Value) -> Value {
    json!({
        "metadata": { "name": "demo", "uid": "b1", "resourceVersion": version, "labels": ours() },
        "spec": { "minAvailable": min_available },
    })
}

/// An API server whose first answer lists pods that were restarted at these times.
fn with_restarted_pods(times: &[&str]) -> MockApiServer {
    let pod = |(ordinal, time)| json!({ "metadata": { "name": format!("demo-{ordinal}"), "annotations": { labels::RESTARTED_AT: time } } });
    let pods: Vec<_> = times.iter().enumerate().map(pod).collect();
    MockApiServer::default().answers(200, json!({ "metadata": {}, "items": pods }))
}

#[tokio::test]
async fn a_recreated_set_keeps_the_latest_restart_of_its_pods() {
    let times = ["2030-01-01T12:00:00+02:00", "2030-01-01T11:00:00Z"];
    let api_server = with_restarted_pods(&times).fails(404, "NotFound", "not found").answers(201, set("9", 3));
    let (client, children) = with_objects(&api_server);
    Objects::new(&client, "ns", "demo", children.clone()).apply_set(3, None).await.expect("made");
    let created = api_server.sent().remove(2).body;
    assert_eq!(created["spec"]["template"]["metadata"]["annotations"][labels::RESTARTED_AT], times[1]);
    let again = children.stateful_set_like(&serde_json::from_value(created.clone()).expect("a set"), 3);
    assert_eq!(again.expect("a set")["spec"]["template"], created["spec"]["template"], "the next apply keeps it");
}

#[tokio::test]
async fn a_missing_set_is_created_only_if_it_is_still_missing() {
    let api_server = with_restarted_pods(&[]).fails(404, "NotFound", "not found").answers(201, set("9", 3));
    let (client, children) = with_objects(&api_server);
    Objects::new(&client, "ns", "demo", children).apply_set(3, None).await.expect("made");
    let sent = &api_server.sent()[2];
    assert_eq!(
        sent.line,
        "PATCH /apis/apps/v1/namespaces/ns/statefulsets/demo?&force=true&fieldManager=silhouette-operator"
    );
    assert_eq!((&sent.body["metadata"]["resourceVersion"], &sent.body["spec"]["replicas"]), (&json!("1"), &json!(3)));
    assert_eq!(sent.body["metadata"].get("uid"), None);
}

#[tokio::test]
async fn applying_an_existing_set_names_its_uid_and_version() {
    let api_server = MockApiServer::default().answers(200, set("7", 3)).answers(200, set("9", 5));
    let (client, children) = with_objects(&api_server);
    Objects::new(&client, "ns", "demo", children).apply_set(5, Some(&"7".into())).await.expect("applied");
    let sent = &api_server.sent()[1];
    let metadata = &sent.body["metadata"];
    assert_eq!((&metadata["resourceVersion"], &metadata["uid"]), (&json!("7"), &json!("s1")));
    assert_eq!(metadata["annotations"].get(labels::RELEASED), None, "the mark is removed");
    assert_eq!(sent.body["spec"]["replicas"], 5);
}

#[tokio::test]
async fn a_changed_or_deleted_set_is_not_written() {
    let api_server = MockApiServer::default().answers(200, set("8", 3)).fails(404, "NotFound", "not found");
    let (client, children) = with_objects(&api_server);
    let objects = Objects::new(&client, "ns", "demo", children);
    for _ in ["changed", "gone"] {
        assert_eq!(outcome(&objects.apply_set(5, Some(&"7".into())).await), Outcome::Overtaken);
    }
    assert_eq!(api_server.sent().len(), 2, "two reads");
}

#[tokio::test]
async fn marks_change_nothing_else() {
    let api_server = MockApiServer::default().answers(200, set("7", 5)).answers(200, set("8", 5));
    let (client, children) = with_objects(&api_server);
    Objects::new(&client, "ns", "demo", children).release_replicas(&"7".into()).await.expect("marked");
    let marked = &api_server.sent()[1].body;
    assert_eq!(
        (&marked["metadata"]["annotations"][labels::RELEASED], &marked["spec"]["replicas"]),
        (&json!("true"), &json!(5))
    );
    let seen = budget("7", &json!(4));
    let api_server = MockApiServer::default().answers(200, seen.clone()).answers(200, seen);
    let (client, children) = with_objects(&api_server);
    Objects::new(&client, "ns", "demo", children).release_budget(&"7".into()).await.expect("marked");
    let marked = &api_server.sent()[1].body;
    assert_eq!(
        (&marked["metadata"]["annotations"][labels::RELEASED], &marked["spec"]["minAvailable"]),
        (&json!("true"), &json!(4))
    );
}

#[tokio::test]
async fn a_budget_with_a_percentage_is_not_marked() {
    let api_server = MockApiServer::default().answers(200, budget("7", &json!("50%")));
    let (client, children) = with_objects(&api_server);
    let result = Objects::new(&client, "ns", "demo", children).release_budget(&"7".into()).await;
    assert_eq!((outcome(&result), api_server.sent().len()), (Outcome::Overtaken, 1));
}

#[tokio::test]
async fn a_budget_is_deleted_only_at_the_observed_version() {
    let api_server = MockApiServer::default()
        .answers(200, budget("7", &json!(2)))
        .fails(409, "Conflict", "Precondition failed")
        .answers(200, budget("8", &json!(2)));
    let (client, children) = with_objects(&api_server);
    let objects = Objects::new(&client, "ns", "demo", children);
    assert_eq!(outcome(&objects.set_budget(None, Some(&"7".into())).await), Outcome::Overtaken);
    assert_eq!(api_server.sent()[1].body, json!({ "preconditions": { "uid": "b1", "resourceVersion": "7" } }));
    assert_eq!(outcome(&objects.set_budget(None, Some(&"7".into())).await), Outcome::Overtaken);
    assert_eq!(api_server.sent().len(), 3, "the second step only reads");
}

#[tokio::test]
async fn other_objects_are_applied_at_any_version() {
    let ours = json!({ "metadata": { "name": "demo-headless", "labels": { "silhouette.dev/cluster": "demo" } } });
    let api_server = MockApiServer::default().answers(200, ours.clone()).answers(200, ours);
    let (client, children) = with_objects(&api_server);
    Objects::new(&client, "ns", "demo", children).apply(Child::HeadlessService).await.expect("applied");
    let sent = &api_server.sent()[1];
    assert!(sent.line.starts_with("PATCH /api/v1/namespaces/ns/services/demo-headless?&force=true"), "{}", sent.line);
    assert_eq!(sent.body["metadata"].get("resourceVersion"), None);
}

#[tokio::test]
async fn a_foreign_object_is_not_overwritten() {
    let api_server = MockApiServer::default().answers(200, json!({ "metadata": { "name": "demo" } }));
    let (client, children) = with_objects(&api_server);
    let refused = Objects::new(&client, "ns", "demo", children).apply(Child::Service).await;
    assert_eq!((outcome(&refused), api_server.sent().len()), (Outcome::Refused, 1));
    let message = refused.expect_err("it is foreign").to_string();
    assert!(
        message.to_lowercase().starts_with("service demo does not belong to this cluster: it lacks the label"),
        "{message}"
    );
}

#[tokio::test]
async fn a_disabled_policy_is_deleted_only_if_the_resource_owns_it() {
    let unwanted = format!("{RESOURCE}  networkPolicy: {{ mode: Disabled }}\n");
    let policy = |owner: &str| {
        json!({ "metadata": {
            "name": "demo", "uid": "n1", "resourceVersion": "7",
            "ownerReferences": [{ "apiVersion": "v1", "kind": "X", "name": "demo", "uid": owner }],
        } })
    };
    for (owner, expected) in [("r1", 2), ("people", 1)] {
        let api_server = MockApiServer::default().answers(200, policy(owner)).answers(200, policy(owner));
        let resource = serde_yaml::from_str(&unwanted).expect("a resource");
        let children = Children::of(&resource).expect("its objects");
        let client = api_server.client();
        Objects::new(&client, "ns", "demo", children).apply(Child::NetworkPolicy).await.expect("as asked for");
        assert_eq!(api_server.sent().len(), expected, "owned by {owner}");
    }
}

#[tokio::test]
async fn unused_configurations_are_deleted_once_the_new_one_exists() {
    let (_, children) = with_objects(&MockApiServer::default());
    let wanted = children.name(Child::ConfigMap);
    let map = |name: &str| {
        json!({ "metadata": {
            "name": name, "uid": format!("uid of {name}"), "resourceVersion": "7",
            "ownerReferences": [{ "apiVersion": "v1", "kind": "X", "name": "demo", "uid": "r1" }],
        } })
    };
    let uses =
        |name: &str| json!({ "containers": [], "volumes": [{ "name": "config", "configMap": { "name": name } }] });
    let list = |items: &[Value]| json!({ "metadata": {}, "items": items });
    let set = json!({
        "metadata": { "name": "demo", "generation": 2 },
        "spec": { "serviceName": "x", "selector": {}, "template": { "spec": uses(&wanted) } },
        "status": { "replicas": 1, "observedGeneration": 2 },
    });
    let pod = json!({ "metadata": { "name": "demo-0" }, "spec": uses("used") });
    let api_server = MockApiServer::default()
        .fails(404, "NotFound", "there is none")
        .answers(200, map(&wanted))
        .answers(200, list(&[map(&wanted), map("used"), map("unused")]))
        .answers(200, list(&[pod]))
        .answers(200, set)
        .answers(200, map("unused"));
    let (client, _) = with_objects(&api_server);
    Objects::new(&client, "ns", "demo", children).apply(Child::ConfigMap).await.expect("applied");
    let sent = api_server.sent();
    assert_eq!(sent.len(), 6);
    assert_eq!(sent[5].line, "DELETE /api/v1/namespaces/ns/configmaps/unused?");
    assert_eq!(sent[5].body, json!({ "preconditions": { "uid": "uid of unused", "resourceVersion": "7" } }));
}

#[tokio::test]
async fn an_unrelated_set_or_budget_of_the_same_name_is_left_alone() {
    let (set, budget) = (theirs(set("7", 3)), theirs(budget("7", &json!(2))));
    let api_server = with_restarted_pods(&[]).answers(200, set.clone()).answers(200, budget.clone());
    let api_server = api_server.answers(200, set.clone()).answers(200, budget.clone());
    let api_server = api_server.answers(200, set).answers(200, budget.clone()).answers(200, budget);
    let (client, children) = with_objects(&api_server);
    let objects = Objects::new(&client, "ns", "demo", children);
    let result = objects.apply_set(3, None).await;
    assert_eq!(outcome(&result), Outcome::Refused);
    let error = result.expect_err("refused").to_string();
    assert!(error.starts_with("statefulset demo does not belong to this cluster"), "{error}");
    assert_eq!(outcome(&objects.set_budget(Some(2), None).await), Outcome::Refused);
    // This also holds if the object still belonged to the cluster when it was observed.
    let seen = "7".into();
    assert_eq!(outcome(&objects.release_replicas(&seen).await), Outcome::Refused);
    assert_eq!(outcome(&objects.set_budget(Some(2), Some(&seen)).await), Outcome::Refused);
    assert_eq!(outcome(&objects.apply_set(3, Some(&seen)).await), Outcome::Refused);
    assert_eq!(outcome(&objects.set_budget(None, Some(&seen)).await), Outcome::Refused);
    assert_eq!(outcome(&objects.release_budget(&seen).await), Outcome::Refused);
    assert_eq!(api_server.sent().len(), 8, "eight reads");
}

/// The resource as the API server has it.
fn resource(uid: &str, on_cluster_delete: &str) -> Value {
    let mut resource: Value = serde_yaml::from_str(RESOURCE).expect("a resource");
    resource["metadata"]["uid"] = json!(uid);
    resource["spec"]["storage"]["onClusterDelete"] = json!(on_cluster_delete);
    resource
}

fn claim(ordinal: u32, labels: &Value) -> Value {
    let name = format!("data-demo-{ordinal}");
    json!({ "metadata": { "name": name, "uid": format!("c{ordinal}"), "resourceVersion": "7", "labels": labels } })
}

/// One claim that was found by its label, and one by the name that the second pod uses.
fn with_two_claims() -> MockApiServer {
    let listed = json!({ "metadata": {}, "items": [claim(0, &ours())] });
    MockApiServer::default().answers(200, listed).answers(200, set("7", 2)).answers(200, claim(1, &json!(null)))
}

#[tokio::test]
async fn a_claim_that_a_pod_uses_gets_its_label_back() {
    let api_server = with_two_claims().answers(200, resource("r1", "Retain")).answers(200, claim(1, &ours()));
    let (client, children) = with_objects(&api_server);
    Objects::new(&client, "ns", "demo", children).apply(Child::Claims).await.expect("written to");
    let sent = api_server.sent();
    assert_eq!(sent.len(), 5, "the other claim has its label");
    assert!(sent[4].line.starts_with("PATCH /api/v1/namespaces/ns/persistentvolumeclaims/data-demo-1?"), "{sent:?}");
    let metadata = &sent[4].body["metadata"];
    assert_eq!((&metadata["uid"], &metadata["resourceVersion"]), (&json!("c1"), &json!("7")));
    assert_eq!((&metadata["labels"], &metadata["ownerReferences"]), (&ours(), &json!([])));
}

/// The resource is read after the claims. If the user has changed the setting and another operator has already changed
/// the claims, this operator either sees the new setting, or its write fails because of the claim's version.
#[tokio::test]
async fn owners_of_claims_change_only_if_the_resource_is_unchanged() {
    let mut terminating = resource("r1", "Retain");
    terminating["metadata"]["deletionTimestamp"] = json!("2026-11-25T02:00:00Z");
    for (changed, now) in [
        ("the user has reverted the change", resource("r1", "Delete")),
        ("another resource has its name", resource("r2", "Retain")),
        ("it is being deleted", terminating),
    ] {
        let api_server = with_two_claims().answers(200, now);
        let (client, children) = with_objects(&api_server);
        let objects = Objects::new(&client, "ns", "demo", children);
        assert_eq!(outcome(&objects.apply(Child::Claims).await), Outcome::Overtaken, "{changed}");
        let sent = api_server.sent();
        assert!(sent[3].line.ends_with("/silhouetteclusters/demo"), "{changed}: the resource is read last: {sent:?}");
        assert_eq!(sent.len(), 4, "{changed}: no claim is touched");
    }
}
