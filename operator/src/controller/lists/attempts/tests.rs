use serde_json::{Value, from_value, json};

use super::*;
use crate::controller::lists::messages::MAX_MESSAGE_BYTES;

const CRON_JOB: &str = "demo-list-blocklist";

fn at(minute: u32) -> String {
    format!("2026-11-25T02:{minute:02}:00Z")
}

fn metadata(name: &str) -> Value {
    json!({ "name": name, "creationTimestamp": at(10), "labels": { labels::LIST_NAME: CRON_JOB } })
}

fn job(status: &Value) -> Job {
    from_value(json!({ "metadata": metadata("j"), "status": status })).expect("a Job")
}

fn failed_job(reason: &str) -> Job {
    let failed = json!({ "type": "Failed", "status": "True", "reason": reason, "message": reason, "lastTransitionTime": at(30) });
    job(&json!({ "conditions": [failed] }))
}

/// A pod whose container ended at minute 20.
fn failed_pod(reason: &str, output: &str) -> Pod {
    let ended = json!({ "exitCode": 2, "reason": reason, "message": output, "finishedAt": at(20) });
    let container = json!({
        "name": LIST_CONTAINER, "image": "", "imageID": "", "ready": false, "restartCount": 0,
        "state": { "terminated": ended },
    });
    let status = json!({ "phase": "Failed", "containerStatuses": [container] });
    from_value(json!({ "metadata": metadata("p"), "status": status })).expect("a pod")
}

fn blank() -> ListStatus {
    from_value(json!({ "name": "blocklist", "cronJob": CRON_JOB })).expect("a status")
}

/// The message of the last failure after an update.
fn update(status: &mut ListStatus, jobs: &[Job], pods: &[Pod]) -> Option<String> {
    Attempts::of(CRON_JOB, jobs, pods).update(status, Vec::new());
    status.last_failure.clone().map(|failure| failure.message)
}

#[test]
fn a_failure_outlives_its_pod_and_ends_with_a_later_success() {
    let (mut status, gave_up) = (blank(), [failed_job("BackoffLimitExceeded")]);
    let pod = [failed_pod("Error", "warning: an error: in line 3\nerror: the server answered 503\n")];
    assert_eq!(update(&mut status, &gave_up, &pod).as_deref(), Some("the server answered 503"));
    assert_eq!(update(&mut status, &gave_up, &[]).as_deref(), Some("the server answered 503"));
    assert!(update(&mut status, &[job(&json!({ "completionTime": at(15) }))], &[]).is_some(), "it is earlier");
    assert_eq!(update(&mut status, &[job(&json!({ "completionTime": at(25) }))], &pod), None);
    assert_eq!(update(&mut status, &gave_up, &pod), None);
    assert_eq!(json!(status.last_published_time), at(25), "it is remembered without its Job");
}

#[test]
fn each_kind_of_failure_is_explained() {
    let mut evicted = failed_pod("Error", "");
    evicted.status.as_mut().expect("a status").message = Some("The node was low on ephemeral-storage.".to_owned());
    for (pod, message) in [
        (failed_pod("Error", "error: unexpected argument '--x' found\n\nUsage: x"), "unexpected argument '--x' found"),
        (failed_pod("OOMKilled", "uploading"), "pod p ran out of memory; raise the list's resources.memory"),
        (failed_pod("StartError", "no such file"), "pod p failed; see kubectl describe pod p"),
        (evicted, "pod p was stopped: The node was low on ephemeral-storage."),
    ] {
        assert_eq!(update(&mut blank(), &[], &[pod]).as_deref(), Some(message));
    }
    let late = update(&mut blank(), &[failed_job("DeadlineExceeded")], &[failed_pod("Error", "error: earlier")]);
    assert_eq!(late.as_deref(), Some("job j failed: DeadlineExceeded"));
    let long = update(&mut blank(), &[], &[failed_pod("Error", &format!("error: x{}", "é".repeat(1000)))]);
    assert_eq!(long.map(|message| message.len()), Some(MAX_MESSAGE_BYTES - 1));
}

#[test]
fn the_reason_and_the_pause_come_from_their_own_lines_and_never_from_the_message() {
    let message = "429 Too Many Requests, and asks for a pause of 5m; pass --min-keys 3 [WRONG_SIGNER]";
    let reported = |fields: &str| {
        let (mut status, pod) = (blank(), failed_pod("Error", &format!("warning: a\n{fields}error: {message}\n")));
        assert_eq!(update(&mut status, &[], &[pod]).as_deref(), Some(message));
        status.last_failure.map(|failure| (failure.is_rate_limit(), failure.pause_seconds))
    };
    assert_eq!(reported("reason: FEED_RATE_LIMITED\npause: 270\n"), Some((true, Some(270))));
    assert_eq!(reported(""), Some((false, None)), "a Job of 0.9 has no such lines");
}

#[test]
fn pods_that_were_stopped_and_those_of_other_lists_have_not_failed() {
    let [mut stopped, mut other] = [(); 2].map(|()| failed_pod("Error", "error: interrupted"));
    stopped.metadata.deletion_timestamp = stopped.creation_timestamp();
    other.labels_mut().insert(labels::LIST_NAME.to_owned(), "demo-list-other".to_owned());
    assert_eq!(update(&mut blank(), &[], &[stopped, other]), None);
}

#[test]
fn only_the_origin_of_a_url_is_shown() {
    for url in
        ["user:p@ss@feeds.example:8443/secret?key=secret", "feeds.example:8443?secret", "feeds.example:8443#secret"]
    {
        let pod = failed_pod("Error", &format!("error: cannot read --from=https://{url} at all"));
        let message = update(&mut blank(), &[], &[pod]);
        assert_eq!(message.as_deref(), Some("cannot read --from=https://feeds.example:8443 at all"));
    }
}

/// A pod of the Job, with these states of its own container and of a sidecar.
fn pod_with(own: &Value, sidecar: &Value) -> Pod {
    let containers =
        [(LIST_CONTAINER, own), ("proxy", sidecar)].map(|(name, state)| json!({ "name": name, "state": state }));
    let mut pod = json!({ "metadata": metadata("p"), "status": { "containerStatuses": containers } });
    pod["metadata"]["ownerReferences"] = json!([{ "name": "j" }]);
    from_value(pod).expect("a pod")
}

fn ended(code: i32, report: &str) -> Value {
    json!({ "terminated": { "exitCode": code, "message": report, "finishedAt": at(20) } })
}

fn minute(minute: u32) -> Timestamp {
    at(minute).parse().expect("a time")
}

#[test]
fn warnings_outlive_their_pod_and_end_with_the_next_publication() {
    let (mut status, completed) = (blank(), |minute| [job(&json!({ "completionTime": at(minute) }))]);
    let pod = pod_with(&ended(0, "warning: one\nwarning: two at https://a.example/secret\n"), &ended(0, ""));
    update(&mut status, &completed(21), &[pod]);
    update(&mut status, &completed(21), &[]);
    update(&mut status, &completed(15), &[]);
    assert_eq!(status.warnings, ["one", "two at https://a.example"]);
    update(&mut status, &completed(30), &[]);
    assert!(status.warnings.is_empty());
}

#[test]
fn a_pod_with_an_endless_sidecar_is_ended_once_its_outcome_is_recorded() {
    for (code, failure) in [(0, None), (7, Some("404"))] {
        let (jobs, pods) = ([job(&json!({}))], [pod_with(&ended(code, "error: 404"), &json!({ "running": {} }))]);
        let (mut status, attempts) = (blank(), Attempts::of(CRON_JOB, &jobs, &pods));
        assert_eq!(update(&mut status, &jobs, &pods).as_deref(), failure);
        assert_eq!(status.last_published_time.is_some(), code == 0);
        let held = |recorded, now| attempts.held_by_sidecars(recorded, minute(now)).pop().map(|(.., success)| success);
        let recorded = status.last_attempt_time();
        assert_eq!([held(None, 21), held(recorded, 20), held(recorded, 21)], [None, None, Some(code == 0)]);
    }
}

#[test]
fn a_job_is_stuck_if_it_waits_with_an_old_template_or_for_a_lost_machine() {
    let is_stuck = |template: &str, pod: &Pod| {
        let (mut jobs, pods) = ([job(&json!({}))], [pod.clone()]);
        jobs[0].annotations_mut().insert(labels::JOB_TEMPLATE.to_owned(), template.to_owned());
        let spec = json!({ "jobTemplate": { "metadata": { "annotations": { labels::JOB_TEMPLATE: "new" } } } });
        let cron_job = from_value(json!({ "metadata": {}, "spec": spec })).expect("a CronJob");
        Attempts::of(CRON_JOB, &jobs, &pods).is_stuck(&jobs[0], &cron_job, minute(30))
    };
    let [waiting, mut running, done] =
        [json!({ "waiting": {} }), json!({ "running": {} }), ended(0, "")].map(|state| pod_with(&state, &state));
    assert!(is_stuck("old", &waiting));
    assert!(!is_stuck("new", &waiting) && !is_stuck("old", &running) && !is_stuck("old", &done));
    for (deadline, expected) in [(30, false), (29, true)] {
        running.metadata.deletion_timestamp = Some(Time(minute(deadline)));
        assert_eq!(is_stuck("new", &running), expected);
    }
}
