use silhouette_proto::Reason;
use tokio::net::TcpListener;
use tonic::ConnectError;
use tonic_types::ErrorDetails;

use super::*;

fn nodes() -> Nodes {
    Nodes::new(Timeouts { reads: Duration::from_millis(300), changes: Duration::from_millis(300) })
}

fn pod(uid: &str, address: SocketAddr) -> PodAddress {
    PodAddress { address, ..PodAddress::new("team", "demo-1", uid.into(), address.ip()) }
}

#[test]
fn a_node_is_reached_at_the_pods_address_and_the_fixed_port() {
    let ip = "fd00::7".parse().expect("an address");
    assert_eq!(PodAddress::new("team", "demo-1", "p1".into(), ip).address.to_string(), "[fd00::7]:7601");
}

#[tokio::test]
async fn a_call_to_a_hanging_node_times_out_and_drops_the_connection() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let (nodes, address) = (nodes(), listener.local_addr().expect("it is bound"));
    // The kernel accepts connections, but no process answers.
    let answer = nodes.node(&pod("p1", address)).ask().await;
    let silent = NodeError::Silent { pod: "demo-1".to_owned(), after: nodes.timeouts().reads };
    assert_eq!(answer, Err(silent));
    assert!(nodes.connections.lock().is_empty(), "only a new connection shows whether it is back");
}

#[tokio::test]
async fn a_node_that_does_not_listen_is_unreachable() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let address = listener.local_addr().expect("it is bound");
    drop(listener);
    let answer = nodes().node(&pod("p1", address)).status().await.expect_err("nothing listens");
    assert!(matches!(&answer, NodeError::Unreachable { .. }), "{answer}");
}

#[tokio::test]
async fn a_pod_has_one_connection_until_it_is_deleted() {
    let nodes = nodes();
    let [first, second] = ["127.0.0.1:1", "127.0.0.1:2"].map(|address| address.parse().expect("an address"));
    for address in [first, first, second] {
        nodes.node(&pod("p1", address));
    }
    nodes.node(&pod("p2", first));
    let known = |uid: &str| nodes.connections.lock().get(&uid.into()).map(|connection| connection.to.address);
    assert_eq!((known("p1"), known("p2")), (Some(second), Some(first)), "a pod's address may change");
    nodes.retain(|pod| pod.uid.0 == "p2");
    assert_eq!((known("p1"), known("p2")), (None, Some(first)));
}

fn refusal_from(domain: &str) -> NodeError {
    let details = ErrorDetails::with_error_info(Reason::ChangeInFlight.as_str(), domain, HashMap::new());
    NodeError::of("demo-1", &Status::with_error_details(Code::Aborted, "a change is not finished", details))
}

#[test]
fn a_refusal_keeps_its_reason_and_its_message() {
    let refused = refusal_from("silhouette.dev");
    assert_eq!(refused.reason(), Some(Reason::ChangeInFlight.as_str()));
    assert_eq!(refused.to_string(), "demo-1 refused: a change is not finished");
    assert!(!refused.ends_connection(), "a node that refuses is reachable");
}

#[test]
fn a_foreign_server_gives_no_reasons() {
    assert_eq!(refusal_from("example.org").reason(), None);
    let proxy = NodeError::of("demo-1", &Status::unavailable("no healthy upstream"));
    assert_eq!(proxy.to_string(), "unexpected response from demo-1: no healthy upstream");
    assert!(proxy.ends_connection());
}

#[test]
fn a_failed_connection_is_reported_with_its_cause() {
    let refused = std::io::Error::new(std::io::ErrorKind::ConnectionRefused, "connection refused");
    let status = Status::from_error(Box::new(ConnectError(Box::new(refused))));
    assert_eq!(NodeError::of("demo-1", &status).to_string(), "demo-1 cannot be reached: connection refused");
}

#[test]
fn only_refusals_of_the_caller_lock_the_operator_out() {
    let lockout = |code, message: &str| {
        let details = ErrorDetails::with_error_info("ANY", ERROR_DOMAIN, HashMap::new());
        NodeError::of("demo-1", &Status::with_error_details(code, message, details)).lockout()
    };
    let expired = "the token expired at 2026-11-25T12:00:00Z, and this node's clock says 2026-11-25T14:00:00Z";
    assert_eq!(
        lockout(Code::Unauthenticated, expired).as_deref(),
        Some("refuses the operator: the token expired at 2026-11-25T12:00:00Z")
    );
    assert_eq!(lockout(Code::PermissionDenied, "no, and no").as_deref(), Some("refuses the operator: no, and no"));
    assert_eq!(lockout(Code::Unavailable, "there is no leader"), None);
}
