//! `GetDiagnostics`: everything about a node that helps to find out what is wrong with it.
//!
//! It must also work on broken nodes, so nothing is a precondition: the response lists what could not be read, and
//! contains the rest. Users pass it on to others, so it contains only data that cannot include a key or a value.

use bytes::Bytes;
use silhouette_proto::v1;

use super::status;
use crate::{
    access::Caller,
    client_api::{task_failed, wire},
    consensus::{Consensus, LoggedChange},
    error::ApiError,
    ids::{Digest, LogIndex},
    node::{Member, NodeHandle},
    state::ChunkKey,
    storage::StorageError,
};

/// Everything that the node can report in its current condition, without the rounds that the caller may not see.
pub(super) async fn diagnostics(node: &NodeHandle, caller: &Caller) -> v1::GetDiagnosticsResponse {
    let mut gaps = Vec::new();
    let status = status::status(node, caller).await.unwrap_or_else(|error| {
        gaps.push(format!("the status is incomplete: {error}"));
        status::without_storage(node)
    });
    let metrics = metrics(node).await.unwrap_or_else(|why| {
        gaps.push(format!("cannot collect the metrics: {why}"));
        String::new()
    });
    let common = v1::GetDiagnosticsResponse {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        settings: node.settings().annotated_yaml(),
        metrics,
        ..v1::GetDiagnosticsResponse::default()
    };
    let Some(member) = node.member_in_any_condition() else {
        return v1::GetDiagnosticsResponse { status: Some(status), gaps, ..common };
    };
    let changes = changes(&member).await.unwrap_or_else(|why| {
        gaps.push(format!("cannot read the membership changes in the log: {why}"));
        Vec::new()
    });
    let state = member.consensus.state();
    let rounds = state
        .live_rounds()
        .filter(|round| caller.may_see(round.id()))
        .map(|round| wire::round_without_names(&state, round))
        .collect();
    drop(state);
    v1::GetDiagnosticsResponse {
        // If the member has stopped serving, more is known about it than its own status says.
        status: Some(status::with_member_status(status, &member, caller)),
        configuration: Some(super::configuration(&member)),
        changes,
        first_index: member.consensus.status().borrow().first_index.0,
        rounds,
        gaps,
        ..common
    }
}

/// May block, because it also reads disk usage.
async fn metrics(node: &NodeHandle) -> Result<String, String> {
    let node = node.clone();
    let writing = tokio::task::spawn_blocking(move || node.metrics_text());
    writing.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

async fn changes(member: &Member) -> Result<Vec<v1::ConfigurationChange>, String> {
    let consensus = member.consensus.clone();
    let reading = tokio::task::spawn_blocking(move || consensus.configuration_log());
    let changes = reading.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    Ok(changes.iter().map(change).collect())
}

fn change(logged: &LoggedChange) -> v1::ConfigurationChange {
    let parts = logged.change.iter().flat_map(|change| &change.parts);
    v1::ConfigurationChange {
        index: logged.index.0,
        term: logged.term.0,
        changes: parts.map(|(member, action)| wire::member_change(*member, *action)).collect(),
        cluster_time_ms: logged.change.as_ref().map_or(0, |change| change.time.0),
    }
}

/// How many times to check the state before the caller is asked to retry.
const ATTEMPTS: usize = 256;

/// Computes the digest of the state at one applied index.
pub(super) async fn inspect(member: Member, key: [u8; 32]) -> Result<v1::InspectStateResponse, ApiError> {
    let mut applied = member.consensus.applied();
    for _ in 0..ATTEMPTS {
        applied.mark_unchanged();
        let consensus = member.consensus.clone();
        let inspecting = tokio::task::spawn_blocking(move || {
            inspect_between_batches(&consensus, &key, |chunks| consensus.chunks(chunks))
        });
        if let Some((applied_index, digest)) = inspecting.await.map_err(|error| task_failed(&error))?? {
            let digest = digest.0.to_vec().into();
            return Ok(v1::InspectStateResponse { applied_index: applied_index.0, digest });
        }
        // The sender is dropped once the member has stopped.
        applied.changed().await.map_err(|_| ApiError::Draining)?;
    }
    Err(ApiError::Busy)
}

/// Computes the digest if the state is that of the announced index. Returns `None` in the middle of a batch of entries,
/// which is first applied to the state, then stored with its chunks, and then announced. Blocks, but delays no entry:
/// the chunk under a key never changes, so chunks are read after the state is unlocked. If one of them is gone by then,
/// this also returns `None`.
fn inspect_between_batches<C: Iterator<Item = Result<(ChunkKey, Bytes), StorageError>>>(
    consensus: &Consensus,
    key: &[u8; 32],
    read: impl FnOnce(Vec<ChunkKey>) -> C,
) -> Result<Option<(LogIndex, Digest)>, ApiError> {
    let (applied, snapshot, chunks) = {
        let state = consensus.state();
        let applied = consensus.applied_index();
        if state.last_applied() > applied {
            return Ok(None);
        }
        (applied, state.snapshot(), state.chunk_keys())
    };
    let mut failure = None;
    let chunks = read(chunks).map_while(|chunk| chunk.map_err(|error| failure = Some(error)).ok());
    let digest = snapshot.digest(key, chunks);
    let has_moved = || consensus.state().last_applied() > applied || consensus.applied_index() > applied;
    match failure {
        None => Ok(Some((applied, digest))),
        Some(error) if error.is_damage() && has_moved() => Ok(None),
        Some(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use clap::Parser as _;
    use tokio::{runtime::Handle, task::spawn_blocking, time::timeout};

    use super::*;
    use crate::{
        access::Access,
        config::{Arguments, Settings},
        consensus::tests::{
            Node,
            commands::{append, start, uid},
            settings,
        },
        state::Command,
    };

    #[tokio::test]
    async fn a_node_whose_storage_is_not_open_reports_what_it_knows_and_what_is_missing() {
        let arguments = Arguments::try_parse_from(["silhouette-server", "--data-dir", "/nowhere"]).expect("flags");
        let settings = Settings::new(&arguments).expect("the settings make sense");
        let node = NodeHandle::new(settings, v1::Addresses::default(), Access::default());
        let reported = diagnostics(&node, &Caller::unrestricted()).await;
        assert!(reported.settings.contains("/nowhere") && reported.metrics.contains("silhouette_build_info"));
        assert!(reported.gaps[0].starts_with("the status is incomplete: this node is starting"), "{:?}", reported.gaps);
        let status = reported.status.expect("there is a status");
        assert_eq!((status.identity, reported.configuration), (None, None));
        assert!(!status.checks.is_empty(), "its checks are reported");
    }

    /// Takes the digest of a member with a chunk, and has `command` applied before the chunk is read.
    async fn inspect_while_applying(command: Command) -> Option<(LogIndex, Digest)> {
        let node = Node::bootstrap(&Arc::default(), 1, settings());
        node.wait_to_lead().await;
        let consensus = node.consensus().clone();
        consensus.propose(start(1)).await.expect("it starts");
        consensus.propose(append(1, "ann", 50)).await.expect("it is staged");
        let runtime = Handle::current();
        let inspecting = spawn_blocking(move || {
            inspect_between_batches(&consensus, &[7; 32], |chunks| {
                let applying = timeout(Duration::from_mins(1), consensus.propose(command));
                runtime.block_on(applying).expect("entries are applied in the meantime").expect("it is accepted");
                consensus.chunks(chunks)
            })
        });
        inspecting.await.expect("it ends").expect("the disk works")
    }

    #[tokio::test]
    async fn entries_are_applied_while_pairs_are_read() {
        assert!(inspect_while_applying(Command::Tick).await.is_some());
    }

    #[tokio::test]
    async fn pairs_that_are_deleted_meanwhile_are_not_a_failure() {
        assert_eq!(inspect_while_applying(Command::DeleteRound { uid: uid(1) }).await, None);
    }
}
