//! Whom a call's credentials stand for, which methods they may call, and how nodes pass that on to their leader.

use std::net::SocketAddr;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{HeaderMap, HeaderValue};
use serde::{Deserialize, Serialize};
use silhouette_tls::{
    Credential, Grant,
    Role::{self, Administrator, Coordinator, Mirror, Node, Operator, Publisher, Reader, Worker},
};

use super::Facts;
use crate::error::ApiError;

/// Marks a request that a node has forwarded. Such a request is not forwarded again, so that nodes that disagree about
/// the leader cannot send it in a circle.
pub(crate) const FORWARDED: &str = "silhouette-forwarded";

/// Contains the [`Principal`] whose call a node forwards, as JSON in base64.
pub(super) const PRINCIPAL: &str = "silhouette-principal";

/// An identified caller. The default is anonymous and unrestricted, as on nodes without `--tls-dir`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Principal {
    pub(super) name: Option<String>,
    /// It may do what any one of these allows. `None` means everything.
    pub(super) grants: Option<Vec<Grant>>,
    /// For a lookup: the grants for anyone, which by themselves allow no download. Lookups are never forwarded.
    #[serde(skip)]
    pub(super) public_grants: Vec<Grant>,
    pub(super) credential: Option<Credential>,
    pub(super) address: Option<SocketAddr>,
}

impl Principal {
    pub(super) fn record(&self, facts: &Facts) {
        if let Some(name) = &self.name {
            facts.caller(name, self.credential.as_ref().and_then(Credential::id));
        }
        if let Some(address) = self.address {
            facts.address(address);
        }
    }

    /// Keeps only the grants whose role may call the method at this path, and fails if there is none. A method that is
    /// not listed is for nodes only.
    pub(super) fn for_method(mut self, path: &str) -> Result<Self, ApiError> {
        let Some(grants) = &mut self.grants else { return Ok(self) };
        let allowed = allowed_roles(path).unwrap_or_default();
        let fits = |grant: &Grant| grant.rights.role == Node || allowed.contains(&grant.rights.role);
        if grants.iter().any(fits) || !self.public_grants.is_empty() {
            grants.retain(fits);
            return Ok(self);
        }
        let method = path.rsplit('/').next().unwrap_or_default();
        let mut own: Vec<_> = grants.iter().map(|grant| grant.rights.role.as_str()).collect();
        own.dedup();
        // Whoever has just created the certificates has only the administrator's.
        let advice = if allowed == [Worker, Publisher] {
            "; to publish a list, use a token from `silhouettectl token create --role publisher --series NAME`"
        } else {
            ""
        };
        let (own, allowed) =
            (own.join(" or "), allowed.iter().map(|role| role.as_str()).collect::<Vec<_>>().join(", "));
        Err(ApiError::Forbidden { why: format!("the role {own} may not call {method}; allowed: {allowed}{advice}") })
    }

    /// Adds it to a request that is forwarded.
    pub(super) fn write_headers(&self, headers: &mut HeaderMap) {
        if let Ok(value) = HeaderValue::try_from(STANDARD.encode(serde_json::to_vec(self).unwrap_or_default())) {
            headers.insert(PRINCIPAL, value);
        }
    }

    /// The one that another node has added to this request.
    pub(super) fn from_headers(headers: &HeaderMap) -> Option<Self> {
        serde_json::from_slice(&STANDARD.decode(headers.get(PRINCIPAL)?.as_bytes()).ok()?).ok()
    }
}

/// The methods of a private lookup. Browsers and callers without credentials may call only these, and [`DOWNLOAD_METHOD`].
pub(crate) const LOOKUP_METHODS: [&str; 3] =
    ["/silhouette.v1.Retrieval/GetShape", "/silhouette.v1.Retrieval/GetHint", "/silhouette.v1.Retrieval/Query"];

pub(crate) const DOWNLOAD_METHOD: &str = "/silhouette.v1.Retrieval/DownloadEncoding";

/// The methods that wait for a round, and may bring its table.
pub(crate) const WATCH_METHOD: &str = "/silhouette.v1.Rounds/WatchRound";
pub(crate) const WAIT_FOR_STEP_METHOD: &str = "/silhouette.v1.Runs/WaitForStep";
pub(crate) const EXCHANGE_METHOD: &str = "/silhouette.v1.Rounds/Exchange";

/// Whether the method at this path may be called without credentials and in plaintext.
pub(super) fn is_public(path: &str) -> bool {
    path.starts_with("/grpc.health.v1.Health/") || path.starts_with("/grpc.reflection.")
}

/// The roles that may call a method, besides nodes. Administrators cannot read values.
fn allowed_roles(path: &str) -> Option<&'static [Role]> {
    let (service, method) = path.strip_prefix("/silhouette.v1.")?.split_once('/')?;
    Some(match (service, method) {
        // Clients need these to discover the members.
        ("Cluster", "GetIdentity" | "ListMembers") => {
            &[Reader, Worker, Publisher, Coordinator, Operator, Administrator]
        }
        (
            "Cluster",
            "GetStatus" | "Bootstrap" | "AllocateMember" | "Join" | "ChangeMembers" | "TransferLeadership"
            | "RaiseVersion" | "SetLimits" | "Revoke" | "LearnPeers" | "SetLogLevel",
        ) => &[Operator, Administrator],
        ("Cluster", "GetDiagnostics" | "InspectState" | "Recover") => &[Administrator],
        ("Rounds", "GetRound" | "WatchRound" | "ListRounds") | ("Runs", "GetRun" | "WatchRun" | "ListRuns") => {
            &[Reader, Worker, Publisher, Coordinator, Administrator]
        }
        ("Rounds", "StartRound") => &[Worker, Publisher, Coordinator, Administrator],
        ("Rounds", "PublishValues" | "PublishBatch" | "Exchange" | "AttachManifest") => &[Worker, Publisher],
        ("Runs", "JoinRun" | "WaitForStep" | "LeaveRun") => &[Worker],
        ("Rounds", "SealRound") | ("Runs", "DeleteRun") => &[Coordinator, Administrator],
        ("Rounds", "DeleteRound") => &[Publisher, Coordinator, Administrator],
        // A publisher checks the encoding of its list before it signs it.
        ("Retrieval", "GetShape" | "GetHint" | "DownloadEncoding") => &[Reader, Worker, Publisher, Mirror],
        ("Retrieval", "Query") => &[Reader, Worker, Publisher],
        ("Mirroring", "GetCatalogue") => &[Mirror],
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use silhouette_proto::FILE_DESCRIPTOR_SET;
    use silhouette_tls::Rights;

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
    fn an_administrator_who_publishes_is_told_how_to_get_a_token() {
        let refusal = |path| {
            let principal = Principal { grants: Some(vec![Rights::of(Administrator).into()]), ..Principal::default() };
            principal.for_method(path).expect_err("the role may not call it").to_string()
        };
        assert!(refusal("/silhouette.v1.Rounds/PublishBatch").contains("token create --role publisher"));
        assert!(!refusal("/silhouette.v1.Retrieval/Query").contains("token create"));
    }

    #[test]
    fn unlisted_methods_are_for_nodes_only() {
        for path in ["/silhouette.v1.Raft/Exchange", "/silhouette.v1.Rounds/Later", "/made/up", ""] {
            for role in Role::ALL {
                let principal = Principal { grants: Some(vec![Rights::of(role).into()]), ..Principal::default() };
                assert_eq!(principal.for_method(path).is_ok(), role == Node, "{path} {role}");
            }
        }
    }
}
