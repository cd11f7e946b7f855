//! Tests of requests to the API server, and of the outcomes of its responses.

mod objects;

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use serde_json::{Value, json};
use silhouette_proto::Reason;

use super::{Claims, Error, Outcome};
use crate::{
    ids::{ConfigurationIndex, MemberId},
    mock_api_server::MockApiServer,
    nodes::NodeError,
    observed::Origin,
};

fn pod(uid: &str) -> Value {
    json!({ "metadata": { "name": "demo-1", "uid": uid, "resourceVersion": "7" } })
}

fn success() -> Value {
    json!({ "kind": "Status", "apiVersion": "v1", "status": "Success", "metadata": {} })
}

fn pods_of(api_server: &MockApiServer) -> Api<Pod> {
    Api::namespaced(api_server.client(), "ns")
}

fn outcome(result: &Result<(), Error>) -> Outcome {
    result.as_ref().map_or_else(Error::outcome, |()| Outcome::Done)
}

#[tokio::test]
async fn an_eviction_names_the_observed_pod_in_the_api_servers_format() {
    let api_server = MockApiServer::default().answers(200, pod("u1")).answers(201, success());
    super::evict(&pods_of(&api_server), "demo-1", &"u1".into()).await.expect("evicted");
    let sent = api_server.sent();
    assert_eq!(sent[0].line, "GET /api/v1/namespaces/ns/pods/demo-1");
    assert_eq!(sent[1].line, "POST /api/v1/namespaces/ns/pods/demo-1/eviction?");
    assert_eq!(
        sent[1].body,
        json!({
            "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": "demo-1" },
            "deleteOptions": { "preconditions": { "uid": "u1", "resourceVersion": "7" } },
        })
    );
}

#[tokio::test]
async fn a_replaced_or_terminating_pod_is_not_charged_to_the_budget() {
    let api_server = MockApiServer::default().answers(200, pod("u2"));
    let result = super::evict(&pods_of(&api_server), "demo-1", &"u1".into()).await;
    assert_eq!((outcome(&result), api_server.sent().len()), (Outcome::Overtaken, 1));
    let mut terminating = pod("u1");
    terminating["metadata"]["deletionTimestamp"] = json!("2026-11-25T02:00:00Z");
    let api_server = MockApiServer::default().answers(200, terminating);
    let result = super::evict(&pods_of(&api_server), "demo-1", &"u1".into()).await;
    assert_eq!((outcome(&result), api_server.sent().len()), (Outcome::Done, 1));
}

#[tokio::test]
async fn a_refused_eviction_is_retried_unless_two_budgets_cover_the_pod() {
    let api_server = MockApiServer::default().answers(200, pod("u1")).answers(
        429,
        json!({
            "kind": "Status", "status": "Failure", "code": 429, "reason": "TooManyRequests",
            "message": "Cannot evict pod as it would violate the pod's disruption budget.",
            "details": { "causes": [
                { "reason": "DisruptionBudget", "message": "The disruption budget demo needs 2 healthy pods and has 2 currently" }
            ] },
        }),
    );
    let result = super::evict(&pods_of(&api_server), "demo-1", &"u1".into()).await;
    assert_eq!(outcome(&result), Outcome::Postponed);
    assert_eq!(
        result.expect_err("refused").to_string(),
        "pod demo-1: Cannot evict pod as it would violate the pod's disruption budget.; The disruption budget demo needs 2 \
         healthy pods and has 2 currently"
    );
    let two = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
    let api_server = MockApiServer::default().answers(200, pod("u1")).fails(500, "", two);
    let result = super::evict(&pods_of(&api_server), "demo-1", &"u1".into()).await;
    assert_eq!(outcome(&result), Outcome::Refused);
}

#[tokio::test]
async fn deleting_a_pod_names_its_version_and_keeps_its_grace_period() {
    let api_server = MockApiServer::default().answers(200, pod("u1"));
    super::delete(&pods_of(&api_server), "demo-1", &"u1".into(), &"7".into()).await.expect("deleted");
    let sent = &api_server.sent()[0];
    assert_eq!(sent.line, "DELETE /api/v1/namespaces/ns/pods/demo-1?");
    assert_eq!(sent.body, json!({ "preconditions": { "uid": "u1", "resourceVersion": "7" } }));
}

#[tokio::test]
async fn changes_to_claims_name_the_observed_version() {
    let ours = json!({ "metadata": { "name": "data-demo-1", "labels": { "silhouette.dev/cluster": "demo" } } });
    let api_server = MockApiServer::default().answers(200, pod("c1"));
    let api_server = api_server.answers(200, ours.clone()).answers(200, pod("c1"));
    let api_server = api_server.answers(200, ours).answers(200, success());
    let (claims, uid, seen) = (Claims::new(&api_server.client(), "ns", "demo"), "c1".into(), "7".into());
    let cluster = "c0ffee".into();
    claims
        .annotate("data-demo-1", (&uid, &seen), (&cluster, MemberId(3), Some(ConfigurationIndex(12))), Origin::Started)
        .await
        .expect("annotated");
    claims.release("data-demo-1", (&uid, &seen)).await.expect("released");
    claims.delete("data-demo-1", (&uid, &seen)).await.expect("deleted");
    let sent = api_server.sent();
    assert_eq!(
        sent[0].body,
        json!({ "metadata": { "uid": "c1", "resourceVersion": "7", "annotations": {
            "silhouette.dev/cluster-id": "c0ffee", "silhouette.dev/member-id": "3", "silhouette.dev/released": null,
            "silhouette.dev/configuration-index": "12", "silhouette.dev/claim-uid": "c1/started",
        } } })
    );
    assert_eq!(
        sent[2].body,
        json!({ "metadata": { "uid": "c1", "resourceVersion": "7", "annotations": { "silhouette.dev/released": "true" } } })
    );
    assert_eq!(sent[4].body, json!({ "preconditions": { "uid": "c1", "resourceVersion": "7" } }));
}

#[tokio::test]
async fn an_unrelated_claim_of_the_same_name_is_not_released() {
    for labels in [json!({}), json!({ "silhouette.dev/cluster": "another" })] {
        let theirs = json!({ "metadata": { "name": "data-demo-1", "uid": "c1", "labels": labels } });
        let api_server = MockApiServer::default().answers(200, theirs.clone()).answers(200, theirs);
        let (claims, uid, seen) = (Claims::new(&api_server.client(), "ns", "demo"), "c1".into(), "7".into());
        let released = claims.release("data-demo-1", (&uid, &seen)).await;
        let deleted = claims.delete("data-demo-1", (&uid, &seen)).await;
        assert_eq!((outcome(&released), outcome(&deleted)), (Outcome::Refused, Outcome::Refused));
        assert_eq!(api_server.sent().len(), 2, "two reads");
        let error_text = deleted.expect_err("refused").to_string();
        assert!(
            error_text.starts_with("persistentvolumeclaim data-demo-1 does not belong to this cluster"),
            "{error_text}"
        );
    }
}

#[test]
fn only_an_invalid_object_is_blamed_for_a_refusal() {
    let error_for = |code: u16, message: &str| {
        let status = json!({ "status": "Failure", "code": code, "reason": "X", "message": message });
        let status = serde_json::from_value(status).expect("a status");
        Error::of("statefulset demo")(kube::Error::Api(status))
    };
    assert!(error_for(422, "spec.template.spec.restartPolicy: Unsupported value").is_about_the_object());
    assert!(error_for(400, "cannot unmarshal").is_about_the_object());
    assert!(error_for(500, "failed to create typed patch object: field not declared in schema").is_about_the_object());
    for (code, message) in
        [(403, "statefulsets is forbidden"), (403, "exceeded quota: few"), (500, "etcd has no leader")]
    {
        assert!(!error_for(code, message).is_about_the_object(), "{code} {message}");
    }
    let foreign = Error::Foreign { object: "statefulset demo".to_owned(), cluster: "demo".to_owned() };
    assert!(!foreign.is_about_the_object());
}

#[tokio::test]
async fn each_error_of_the_api_server_has_the_right_outcome() {
    for (code, reason, message, expected) in [
        (404, "NotFound", "pods \"demo-1\" not found", Outcome::Overtaken),
        (409, "Conflict", "Precondition failed: UID in precondition: u1", Outcome::Overtaken),
        (409, "AlreadyExists", "it exists", Outcome::Overtaken),
        (429, "TooManyRequests", "too many requests", Outcome::Postponed),
        (500, "InternalError", "etcd has no leader", Outcome::Postponed),
        (503, "ServiceUnavailable", "not ready", Outcome::Postponed),
        (504, "Timeout", "request timed out", Outcome::Postponed),
        (500, "", "failed to create typed patch object: .spec.x: field not declared in schema", Outcome::Refused),
        (400, "BadRequest", "strict decoding error: unknown field", Outcome::Refused),
        (403, "Forbidden", "exceeded quota: few", Outcome::Refused),
        (422, "Invalid", "spec.containers: Required value", Outcome::Refused),
    ] {
        let api_server = MockApiServer::default().fails(code, reason, message);
        let result = super::delete(&pods_of(&api_server), "demo-1", &"u1".into(), &"7".into()).await;
        assert_eq!(outcome(&result), expected, "{code} {reason}: {result:?}");
    }
}

#[test]
fn each_error_of_a_node_has_the_right_outcome() {
    for (reason, expected) in [
        (Reason::ConfigurationChanged, Outcome::Overtaken),
        (Reason::ChangeInFlight, Outcome::Overtaken),
        (Reason::WrongCluster, Outcome::Overtaken),
        (Reason::WrongInstance, Outcome::Overtaken),
        (Reason::AlreadyInitialised, Outcome::Overtaken),
        (Reason::MemberActive, Outcome::Overtaken),
        (Reason::MemberNotFound, Outcome::Overtaken),
        (Reason::NotCaughtUp, Outcome::Postponed),
        (Reason::ChangeUnsafe, Outcome::Postponed),
        (Reason::NoLeader, Outcome::Postponed),
        (Reason::OutcomeUnknown, Outcome::Postponed),
        (Reason::TooManyAdministrationCalls, Outcome::Postponed),
        (Reason::MemberBudgetTooSmall, Outcome::Refused),
        (Reason::InvalidRequest, Outcome::Refused),
    ] {
        let (pod, message) = ("demo-1".to_owned(), "no".to_owned());
        let refused = NodeError::Refused { pod, code: reason.code(), reason: reason.to_string(), message };
        assert_eq!(Error::from(refused).outcome(), expected, "{reason}");
    }
    let silent = NodeError::Silent { pod: "demo-1".to_owned(), after: Duration::from_secs(3) };
    assert_eq!(Error::from(silent).outcome(), Outcome::Postponed);
}
