//! Tests of status writes and events. Generates docs/reference/operator-events.md from the reasons of events, and checks that it
//! is up to date.

use std::fmt::Write as _;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use serde_json::{Value, from_value, json};

use super::*;
use crate::{ids::Ordinal, mock_api_server::MockApiServer};

fn condition(kind: &str, status: &str) -> Condition {
    condition_with_reason(kind, status, "Because")
}

fn condition_with_reason(kind: &str, status: &str, reason: &str) -> Condition {
    from_value(json!({
        "type": kind, "status": status, "reason": reason, "message": "a sentence",
        "lastTransitionTime": "2026-11-25T02:00:00Z",
    }))
    .expect("a condition")
}

fn resource(status: &Value) -> SilhouetteCluster {
    from_value(json!({
        "apiVersion": "silhouette.dev/v1alpha1", "kind": "SilhouetteCluster",
        "metadata": { "name": "demo", "namespace": "ns", "uid": "r1", "resourceVersion": "7" },
        "spec": {
            "replicas": 3, "image": { "name": "silhouette:0.9.0" }, "storage": { "size": "1Gi" },
            "tls": { "mode": "Disabled" },
        },
        "status": status,
    }))
    .expect("a resource")
}

fn status(conditions: &[Condition]) -> SilhouetteClusterStatus {
    SilhouetteClusterStatus { conditions: conditions.to_vec(), ..SilhouetteClusterStatus::default() }
}

/// The events for the change from `before` to `after`.
fn reported(kind: &str, before: Option<&str>, after: &str) -> Vec<Reason> {
    let before: Vec<Condition> = before.into_iter().map(|before| condition(kind, before)).collect();
    let cluster_events = ClusterEvent::of_conditions(&before, &[condition(kind, after)]);
    cluster_events.into_iter().map(|cluster_event| cluster_event.reason).collect()
}

#[tokio::test]
async fn a_status_that_has_not_changed_is_not_written() {
    let api_server = MockApiServer::default();
    let status = status(&[condition("Ready", "True")]);
    let resource = resource(&serde_json::to_value(&status).expect("JSON"));
    let reported = write_status(&api_server.client(), &resource, &status).await.expect("nothing to write");
    assert!(reported.is_empty() && api_server.sent().is_empty());
}

#[tokio::test]
async fn a_status_write_names_the_observed_version_and_omits_the_spec() {
    let seen = resource(&json!({ "observedGeneration": -1 }));
    let api_server = MockApiServer::default().answers(200, serde_json::to_value(&seen).expect("JSON"));
    let status = status(&[condition("Ready", "True"), condition("Reconciling", "False")]);
    let reported = write_status(&api_server.client(), &seen, &status).await.expect("written");
    let sent = &api_server.sent()[0];
    assert_eq!(
        sent.line,
        "PATCH /apis/silhouette.dev/v1alpha1/namespaces/ns/silhouetteclusters/demo/status?&force=true\
         &fieldManager=silhouette-operator"
    );
    assert_eq!(sent.body["metadata"], json!({ "uid": "r1", "resourceVersion": "7" }));
    assert_eq!(sent.body.get("spec"), None);
    assert_eq!(sent.body["status"], serde_json::to_value(&status).expect("JSON"));
    assert_eq!(reported.iter().map(|cluster_event| cluster_event.reason).collect::<Vec<_>>(), [Reason::Ready]);
}

#[tokio::test]
async fn a_status_of_a_resource_that_has_changed_is_left_to_the_next_pass() {
    let api_server = MockApiServer::default().fails(409, "Conflict", "the object has been modified");
    let written =
        write_status(&api_server.client(), &resource(&json!({})), &status(&[condition("Ready", "True")])).await;
    assert!(matches!(written, Err(Error::Changed { .. })), "{written:?}");
}

#[test]
fn only_changes_of_conditions_are_reported_and_only_those_that_matter() {
    assert_eq!(reported("Ready", None, "True"), [Reason::Ready]);
    assert_eq!(reported("Ready", Some("True"), "True"), []);
    assert_eq!(reported("Ready", Some("True"), "False"), [], "steps give a reason");
    assert_eq!(reported("Reconciling", Some("False"), "True"), [], "steps name their action");
    assert_eq!(reported("Stalled", None, "False"), [], "a problem that never began is not reported as resolved");
    assert_eq!(reported("Stalled", Some("False"), "True"), [Reason::Stalled]);
    assert_eq!(reported("Stalled", Some("True"), "False"), [Reason::Resumed]);
    assert_eq!(reported("Quorate", None, "False"), [], "a cluster that is not founded has lost nothing");
    assert_eq!(reported("Quorate", Some("False"), "True"), [Reason::QuorumReached]);
    assert_eq!(reported("Quorate", Some("True"), "Unknown"), [Reason::QuorumLost]);
    assert_eq!(reported("Quorate", Some("Unknown"), "False"), [], "it was reported already");
    assert_eq!(reported("DataReady", Some("Unknown"), "True"), []);
    assert_eq!(reported("Degraded", None, "True"), [Reason::Degraded]);
    assert_eq!(reported("Degraded", Some("True"), "False"), [Reason::Restored]);
    assert_eq!(reported("SomebodyElses", None, "True"), []);
}

/// The events for the change from one condition to another.
fn reasons_for(before: &Condition, after: &Condition) -> Vec<Reason> {
    let cluster_events = ClusterEvent::of_conditions(std::slice::from_ref(before), std::slice::from_ref(after));
    cluster_events.into_iter().map(|cluster_event| cluster_event.reason).collect()
}

#[test]
fn an_unfounded_cluster_has_no_events_about_rounds() {
    let [held, at_risk] = ["RoundsHeld", "RoundsAtRisk"].map(|reason| {
        condition_with_reason("DataReady", if reason == "RoundsHeld" { "True" } else { "False" }, reason)
    });
    let unknown = condition_with_reason("DataReady", "Unknown", "NoLeader");
    let not_founded = condition_with_reason("DataReady", "False", "NotFounded");
    assert_eq!(reasons_for(&held, &at_risk), [Reason::RoundsAtRisk]);
    assert_eq!(reasons_for(&unknown, &at_risk), [Reason::RoundsAtRisk]);
    assert_eq!(reasons_for(&at_risk, &held), [Reason::RoundsHeld]);
    for before in [&held, &unknown] {
        assert_eq!(reasons_for(before, &not_founded), [], "there is nothing to lose");
    }
    assert_eq!(reasons_for(&not_founded, &held), [], "nothing was at risk");
}

#[test]
fn degraded_is_reported_again_only_for_a_new_reason() {
    let [unready, together] =
        ["VotersNotReady", "CoLocated"].map(|reason| condition_with_reason("Degraded", "True", reason));
    assert_eq!(reasons_for(&unready, &together), [Reason::Degraded]);
    let mut worse = unready.clone();
    worse.message = "another sentence".to_owned();
    assert_eq!(reasons_for(&unready, &worse), []);
}

#[tokio::test]
async fn an_event_names_what_was_done_and_to_which_pod() {
    let step = Step {
        action: Action::Evict { ordinal: Ordinal(1), pod: "p1".into() },
        target: "demo-1".to_owned(),
        reason: "its pod has an outdated template".to_owned(),
        blocked_by: None,
    };
    let api_server = MockApiServer::default().answers(201, json!({ "metadata": {}, "eventTime": null }));
    let events = Events::new(api_server.client(), Some("operator-0".to_owned()));
    let resource = resource(&json!({}));
    let cluster_event = ClusterEvent::of_step(&step, "ns");
    events.publish(&resource, &cluster_event).await.expect("published");
    let sent = api_server.sent();
    assert_eq!(sent[0].line, "POST /apis/events.k8s.io/v1/namespaces/ns/events?");
    let event = &sent[0].body;
    assert_eq!(
        (&event["reason"], &event["action"], &event["type"]),
        (&json!("PodEvicted"), &json!("evict"), &json!("Normal"))
    );
    assert_eq!(event["note"], "evict demo-1: its pod has an outdated template");
    assert_eq!((&event["regarding"]["uid"], &event["related"]["uid"]), (&json!("r1"), &json!("p1")));
    assert_eq!(event["reportingInstance"], "operator-0");
}

fn observation(reason: Reason, note: &str) -> ClusterEvent {
    ClusterEvent { reason, note: note.to_owned(), action: OBSERVE, pod: None }
}

#[tokio::test]
async fn an_event_is_dropped_only_if_it_repeats_the_previous_one() {
    let api_server = (0..3).fold(MockApiServer::default(), |server, _| server.answers(201, json!({ "metadata": {} })));
    let (events, resource) = (Events::new(api_server.client(), None), resource(&json!({})));
    for reason in [Reason::Stalled, Reason::Resumed, Reason::Stalled, Reason::Stalled] {
        events.publish(&resource, &observation(reason, "a sentence")).await.expect("published");
    }
    let sent: Vec<_> = api_server.sent().iter().map(|request| request.body["reason"].clone()).collect();
    assert_eq!(sent, ["Stalled", "Resumed", "Stalled"]);
}

#[tokio::test]
async fn a_new_operator_publishes_what_its_predecessor_has_only_written_to_the_status() {
    let cases: [(_, &[_], &[Reason]); 6] = [
        ("True", &[("Stalled", "QuorumLost: a"), ("Resumed", "NotStalled: a")], &[Reason::Stalled]),
        ("True", &[("Stalled", "VotersNotReady: a")], &[Reason::Stalled]),
        ("True", &[("Resumed", "NotStalled: a"), ("Stalled", "QuorumLost: a")], &[]),
        ("True", &[], &[Reason::Stalled]),
        ("False", &[("Stalled", "QuorumLost: a")], &[Reason::Resumed]),
        ("False", &[], &[]),
    ];
    for (is_stalled, stored, expected) in cases {
        let event = |((reason, note), second): (&(&str, &str), u32)| json!({ "metadata": {}, "reason": reason, "note": note, "eventTime": format!("2026-11-25T02:00:0{second}.000000Z") });
        let items: Vec<_> = stored.iter().zip(0..).map(event).collect();
        let api_server = MockApiServer::default().answers(200, json!({ "metadata": {}, "items": items }));
        let conditions = [condition_with_reason("Stalled", is_stalled, "QuorumLost"), condition("Quorate", "True")];
        let (events, resource) = (Events::new(api_server.client(), None), resource(&json!(status(&conditions))));
        let missed: Vec<_> = events.missed(&resource).await.into_iter().map(|event| event.reason).collect();
        assert_eq!(missed, expected, "{stored:?}");
        assert!(events.missed(&resource).await.is_empty() && api_server.sent().len() == 1, "it asks only once");
    }
}

fn page() -> String {
    let mut page = String::from(
        "# Operator events\n\n\
         `kubectl describe slc NAME` and `kubectl events --for slc/NAME` show these events. The operator writes an event when\n\
         it has carried out a step or a condition has changed. It writes none while nothing happens, and does not\n\
         repeat its last message within ten minutes. Pending steps are not events: see the conditions and\n\
         `status.plan`.\n\n\
         This page is generated from the code: change the reason, then run `make docs`.\n\n\
         | Reason | Type | When |\n|---|---|---|\n",
    );
    for reason in Reason::ALL {
        let severity = match reason.severity() {
            EventType::Normal => "Normal",
            EventType::Warning => "Warning",
        };
        writeln!(page, "| `{}` | {severity} |{} |", reason.as_str(), reason.when())
            .expect("writing to a string cannot fail");
    }
    page
}

#[test]
fn the_generated_page_of_events_is_up_to_date() {
    silhouette_pages::check("docs/reference/operator-events.md", &page());
}
