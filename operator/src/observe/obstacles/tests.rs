use std::sync::Arc;

use serde_json::{Value, from_value, json};

use super::*;
use crate::mock_api_server::MockApiServer;

const SUBJECT: Subject<'_> = Subject { namespace: "team", name: "demo", replicas: 3, recorded: None };

/// `demo-0` with this status.
fn pod(status: &Value) -> Value {
    json!({
        "metadata": { "name": "demo-0", "namespace": "team" },
        "spec": { "containers": [
            { "name": "shipper", "image": "registry.example/shipper:1" },
            { "name": "silhouette-server", "image": "registry.example/silhouette:no-such" },
        ] },
        "status": status,
    })
}

fn container(name: &str, state: &Value, last: &Value) -> Value {
    json!({
        "name": name, "state": state, "lastState": last, "image": "", "imageID": "", "ready": false, "restartCount": 0,
    })
}

fn with_server(state: &Value, last: &Value) -> Value {
    pod(&json!({ "containerStatuses": [container("silhouette-server", state, last)] }))
}

fn claim(phase: &str, class: Option<&str>) -> Value {
    json!({
        "metadata": { "name": "data-demo-0" },
        "spec": { "storageClassName": class },
        "status": { "phase": phase },
    })
}

/// What the API server shows of one pod and its claim, and of a StatefulSet of this size.
fn objects(replicas: u32, pods: &[Value], claims: &[Value]) -> Objects {
    let set = json!({ "spec": { "replicas": replicas, "selector": {}, "serviceName": "demo", "template": {} } });
    let parse = |object: &Value| Arc::new(from_value(object.clone()).expect("a claim"));
    Objects {
        set: Some(Arc::new(from_value(set).expect("a set"))),
        pods: pods.iter().map(|pod| Arc::new(from_value(pod.clone()).expect("a pod"))).collect(),
        claims: claims.iter().map(parse).collect(),
        ..Objects::default()
    }
}

fn warnings(notes: &[(&str, &str)]) -> Value {
    let event = |(time, note): &(&str, &str)| {
        let metadata = json!({ "name": "demo.1", "namespace": "team" });
        json!({ "metadata": metadata, "eventTime": null, "deprecatedLastTimestamp": time, "note": note })
    };
    let items: Vec<Value> = notes.iter().map(event).collect();
    json!({ "apiVersion": "events.k8s.io/v1", "kind": "EventList", "metadata": {}, "items": items })
}

/// The obstacle reported for `demo-0` without any event.
async fn reported(pod: Value, claims: &[Value]) -> Option<String> {
    let api_server = MockApiServer::default();
    let found = obstacles(&api_server.client(), None, SUBJECT, &objects(1, &[pod], claims)).await;
    assert_eq!(api_server.sent(), [], "no event is needed");
    found.get(&Ordinal(0)).cloned()
}

#[tokio::test]
async fn an_image_that_cannot_be_pulled_is_named_in_the_same_words_each_time() {
    for reason in ["ErrImagePull", "ImagePullBackOff"] {
        let waiting = json!({ "waiting": { "reason": reason, "message": "Back-off 10s" } });
        assert_eq!(
            reported(with_server(&waiting, &json!({})), &[]).await.as_deref(),
            Some(
                "cannot start: the image registry.example/silhouette:no-such cannot be pulled; check its name, the \
                 registry and image.pullSecrets"
            )
        );
    }
}

#[tokio::test]
async fn another_container_that_cannot_start_is_named() {
    let waiting = json!({ "waiting": { "reason": "ErrImagePull" } });
    let running = container("silhouette-server", &json!({ "running": {} }), &json!({}));
    let both = pod(&json!({ "containerStatuses": [container("shipper", &waiting, &json!({})), running] }));
    let reported = reported(both, &[]).await.expect("it waits");
    assert!(
        reported.starts_with("cannot start (container shipper): the image registry.example/shipper:1"),
        "{reported}"
    );
}

#[tokio::test]
async fn a_crash_looping_server_is_reported_with_where_to_look() {
    let waiting = json!({ "waiting": { "reason": "CrashLoopBackOff", "message": "back-off 20s restarting" } });
    let ended = |reason: &str| json!({ "terminated": { "reason": reason, "exitCode": 2 } });
    assert_eq!(
        reported(with_server(&waiting, &ended("Error")), &[]).await.as_deref(),
        Some("stops soon after each start: exit code 2; see `kubectl logs demo-0 --previous`")
    );
    let killed = reported(with_server(&waiting, &ended("OOMKilled")), &[]).await.expect("it was killed");
    assert!(killed.contains("OOMKilled"), "{killed}");
    assert_eq!(reported(with_server(&json!({ "running": {} }), &ended("Error")), &[]).await, None, "it runs again");
}

fn unscheduled() -> Value {
    let message = "0/3 nodes are available: 3 Insufficient memory. preemption: 0/3 nodes are available";
    let condition = json!({ "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message });
    pod(&json!({ "conditions": [condition] }))
}

#[tokio::test]
async fn an_unschedulable_pod_is_reported_with_the_cause() {
    let scheduled = "cannot be scheduled: 0/3 nodes are available: 3 Insufficient memory";
    assert_eq!(reported(unscheduled(), &[claim("Bound", Some("fast"))]).await.as_deref(), Some(scheduled));
}

#[tokio::test]
async fn a_missing_default_class_is_reported() {
    let reported = reported(unscheduled(), &[claim("Pending", None)]).await.expect("it has no volume");
    assert!(reported.starts_with("waits for its volume: there is no default StorageClass"), "{reported}");
}

#[tokio::test]
async fn a_class_that_does_not_exist_is_reported_by_the_claims_events() {
    let missing = "storageclass.storage.k8s.io \"fast\" not found";
    let api_server = MockApiServer::default().answers(200, warnings(&[("2026-11-25T02:00:00Z", missing)]));
    let seen = objects(1, &[unscheduled()], &[claim("Pending", Some("fast"))]);
    let found = obstacles(&api_server.client(), None, SUBJECT, &seen).await;
    assert_eq!(found[&Ordinal(0)], format!("waits for its volume: {missing}"));
    assert!(api_server.sent()[0].line.contains("regarding.name%3Ddata-demo-0"), "{:?}", api_server.sent());
}

#[tokio::test]
async fn pods_that_a_quota_refuses_are_reported_by_the_sets_latest_event() {
    let refused = |pod: &str, why: &str| format!("create Pod {pod} in StatefulSet demo failed error: {why}");
    let (old, new) = (refused("demo-0", "an old refusal"), refused("demo-0", "must specify requests.cpu"));
    let other = refused("demo-1", "exceeded quota");
    let events = [("2026-11-25T01:00:00Z", &*old), ("2026-11-25T02:00:00Z", &*new), ("2026-11-25T03:00:00Z", &*other)];
    let api_server = MockApiServer::default().answers(200, warnings(&events));
    let found = obstacles(&api_server.client(), None, SUBJECT, &objects(3, &[], &[])).await;
    let expected = [(0, "cannot be created: must specify requests.cpu"), (1, "cannot be created: exceeded quota")];
    assert_eq!(found, expected.map(|(ordinal, why)| (Ordinal(ordinal), why.to_owned())).into());
    assert_eq!(api_server.sent().len(), 1, "one request covers all pods");
}

#[tokio::test]
async fn a_missing_permission_to_read_events_is_not_an_error() {
    let api_server = MockApiServer::default().fails(403, "Forbidden", "events is forbidden");
    assert_eq!(obstacles(&api_server.client(), None, SUBJECT, &objects(1, &[], &[])).await, BTreeMap::new());
}

#[tokio::test]
async fn a_pod_that_fits_nowhere_is_reported_although_its_claim_waits_for_it() {
    let api_server = MockApiServer::default().answers(200, warnings(&[]));
    let seen = objects(1, &[unscheduled()], &[claim("Pending", Some("first-consumer"))]);
    let found = obstacles(&api_server.client(), None, SUBJECT, &seen).await;
    assert_eq!(found[&Ordinal(0)], "cannot be scheduled: 0/3 nodes are available: 3 Insufficient memory");
}
