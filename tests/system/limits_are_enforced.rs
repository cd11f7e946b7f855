//! A call that exceeds a limit by one is refused with that limit's own reason, and nothing changes.

mod changing;
mod nodes;
mod rounds;

use anyhow::{Result, ensure};
use silhouette_harness::{node::Node, wire::Refused};
use tonic::Code;

/// Asserts that a refusal comes from a limit.
fn is_limit(refusal: &Refused, reason: &str) {
    assert_eq!((refusal.reason.as_str(), refusal.code), (reason, Code::ResourceExhausted), "{refusal:?}");
    assert!(refusal.metadata.contains_key("limit"), "{refusal:?}");
}

/// Asserts that a node reports a refusal for this reason.
async fn is_counted(node: &Node, reason: &str) -> Result<()> {
    let refusals = node.metric_with("silhouette_grpc_refused_total", &[&format!("reason=\"{reason}\"")]).await?;
    ensure!(refusals >= 1.0, "{reason} is not in the metrics of {}", node.name());
    Ok(())
}
