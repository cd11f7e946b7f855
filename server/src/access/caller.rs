//! The caller of a method: which methods, rounds and worker names it may use.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{HeaderMap, HeaderValue};
use silhouette_tls::{
    Rights,
    Role::{self, Administrator, Coordinator, Node, Operator, Reader, Worker},
};

use crate::{
    error::{ApiError, RoundName},
    ids::{RoundId, WorkerName},
    state::State,
};

/// Marks a request that a node has forwarded. Such a request is not forwarded again, so that nodes that disagree about
/// the leader cannot send it in a circle.
pub(crate) const FORWARDED: &str = "silhouette-forwarded";

/// Contains the rights of the caller whose call a node forwards, as JSON in base64.
pub(super) const CALLER: &str = "silhouette-caller";

/// The caller of a method. `None` means unrestricted, as on nodes without `--tls-dir`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Caller(pub(super) Option<Rights>);

impl Caller {
    pub(crate) const fn unrestricted() -> Self {
        Self(None)
    }

    /// The caller of a request, which the call layer has identified. Without that layer, nothing is allowed.
    pub(crate) fn of<T>(request: &tonic::Request<T>) -> Self {
        request.extensions().get().cloned().unwrap_or_else(|| {
            let rights = Rights { rounds: Some(Vec::new()), ..Rights::of(Role::Metrics) };
            Self(Some(rights))
        })
    }

    /// Adds the caller's rights to a request that is forwarded.
    pub(crate) fn write_header(&self, headers: &mut HeaderMap) {
        let json = serde_json::to_vec(&self.0).unwrap_or_default();
        if let Ok(value) = HeaderValue::try_from(STANDARD.encode(json)) {
            headers.insert(CALLER, value);
        }
    }

    /// The caller whose rights another node has added to this request.
    pub(super) fn from_header(headers: &HeaderMap) -> Option<Self> {
        let json = STANDARD.decode(headers.get(CALLER)?.as_bytes()).ok()?;
        serde_json::from_slice(&json).ok().map(Self)
    }

    /// Fails if the caller may not call the method at this path.
    pub(super) fn check_method(&self, path: &str) -> Result<(), ApiError> {
        self.0.as_ref().map_or(Ok(()), |rights| check_role(path, rights.role))
    }

    /// Whether the caller may know that this round exists.
    pub(crate) fn may_see(&self, round: &RoundId) -> bool {
        self.0.as_ref().is_none_or(|rights| rights.cover_round(round.as_str()))
    }

    /// Fails if the caller may not use a round. A round that it names by uid is then reported as not found, so that the
    /// error does not reveal its id.
    pub(crate) fn check_round(&self, state: &State, name: &RoundName) -> Result<(), ApiError> {
        match name {
            RoundName::Id(id) => self.check_round_id(id),
            RoundName::Uid(uid) if state.round(*uid).is_some_and(|round| !self.may_see(round.id())) => {
                Err(ApiError::RoundNotFound { round: name.clone() })
            }
            RoundName::Uid(_) => Ok(()),
        }
    }

    /// Fails if the caller may not use the round with this id, whether there is one or not.
    pub(crate) fn check_round_id(&self, round: &RoundId) -> Result<(), ApiError> {
        if self.may_see(round) {
            return Ok(());
        }
        let patterns = self.0.iter().flat_map(|rights| rights.rounds.iter().flatten()).cloned().collect::<Vec<_>>();
        let allowed = if patterns.is_empty() { "none".to_owned() } else { patterns.join(", ") };
        Err(ApiError::Forbidden { why: format!("this caller may not use round {round}, only {allowed}") })
    }

    /// Fails if the caller may not publish under this name.
    pub(crate) fn check_worker(&self, worker: &WorkerName) -> Result<(), ApiError> {
        let Some(rights) = self.0.as_ref().filter(|rights| rights.role != Role::Node) else { return Ok(()) };
        match &rights.worker {
            Some(name) if name == worker.as_str() => Ok(()),
            Some(name) => {
                Err(ApiError::Forbidden { why: format!("worker {name} may publish as {name}, not as {worker}") })
            }
            None => Err(ApiError::Forbidden { why: "the caller's credentials name no worker".to_owned() }),
        }
    }
}

/// Whether the method at this path may be called without credentials and in plaintext.
pub(super) fn is_public(path: &str) -> bool {
    path.starts_with("/grpc.health.v1.Health/") || path.starts_with("/grpc.reflection.")
}

/// Fails if a role may not call the method at this path. A method that is not listed is for nodes only.
fn check_role(path: &str, role: Role) -> Result<(), ApiError> {
    let allowed = allowed_roles(path).unwrap_or_default();
    if role == Node || allowed.contains(&role) {
        return Ok(());
    }
    let method = path.rsplit('/').next().unwrap_or_default();
    let allowed = allowed.iter().map(|role| role.as_str()).collect::<Vec<_>>().join(", ");
    Err(ApiError::Forbidden { why: format!("the role {role} may not call {method}; allowed: {allowed}") })
}

/// The roles that may call a method, besides nodes. Administrators cannot read values.
fn allowed_roles(path: &str) -> Option<&'static [Role]> {
    let (service, method) = path.strip_prefix("/silhouette.v1.")?.split_once('/')?;
    Some(match (service, method) {
        // Clients need these to discover the members.
        ("Cluster", "GetIdentity" | "ListMembers") => &[Reader, Worker, Coordinator, Operator, Administrator],
        (
            "Cluster",
            "GetStatus" | "Bootstrap" | "AllocateMember" | "Join" | "ChangeMembers" | "TransferLeadership"
            | "RaiseVersion" | "SetLimits" | "LearnPeers" | "SetLogLevel",
        ) => &[Operator, Administrator],
        ("Cluster", "GetDiagnostics" | "InspectState") => &[Administrator],
        ("Rounds", "GetRound" | "WatchRound" | "ListRounds") => &[Reader, Worker, Coordinator, Administrator],
        ("Rounds", "StartRound") => &[Worker, Coordinator, Administrator],
        ("Rounds", "PublishValues" | "PublishBatch") => &[Worker],
        ("Rounds", "SealRound" | "DeleteRound") => &[Coordinator, Administrator],
        ("Retrieval", "GetShape" | "GetHint" | "Query" | "DownloadEncoding") => &[Reader, Worker],
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use silhouette_proto::FILE_DESCRIPTOR_SET;

    use super::*;

    #[test]
    fn every_method_says_who_may_call_it() {
        let files =
            prost_types::FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("the descriptors read back").file;
        for file in &files {
            for service in file.service.iter().filter(|service| service.name() != "Raft") {
                for method in &service.method {
                    let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                    assert!(allowed_roles(&path).is_some(), "{path} is not in the table");
                }
            }
        }
    }

    #[test]
    fn unlisted_methods_are_for_nodes_only() {
        for path in ["/silhouette.v1.Raft/Exchange", "/silhouette.v1.Rounds/Later", "/made/up", ""] {
            for role in Role::ALL {
                assert_eq!(check_role(path, role).is_ok(), role == Node, "{path} {role}");
            }
        }
    }
}
