//! The service `Cluster`: identity, formation, membership and leadership, for administrators.

mod diagnostics;
mod revoke;
mod status;
mod version;

use std::{collections::BTreeMap, sync::Arc};

use silhouette_proto::v1::{self, cluster_client::ClusterClient, cluster_server::Cluster};
use silhouette_tls::Revocation;
use status::{identity, status};
use tokio::sync::RwLock;
use tonic::{Request, Response, Status};
pub(crate) use version::upgrade;

use super::{
    forward::Forwarder,
    unexpected,
    validate::{
        Allocation, BootstrapRequest, ChangeRequest, JoinRequest, PeerAddresses, RecoverRequest, TransferRequest,
        cluster_id, comparison_key,
    },
    wire,
};
use crate::{
    access::Caller,
    error::ApiError,
    ids::{ClusterId, MemberId},
    node::{Member, NodeHandle},
    state::{Command, MemberRecord, MembershipChange, Reply},
    telemetry::{change_filter, is_allowed_filter},
};

/// The service `Cluster` of a node.
#[derive(Clone)]
pub struct ClusterService {
    node: NodeHandle,
    forwarder: Arc<Forwarder>,
}

impl ClusterService {
    pub fn new(node: NodeHandle) -> Self {
        let forwarder = Arc::new(Forwarder::new(&node));
        Self { node, forwarder }
    }
}

#[tonic::async_trait]
impl Cluster for ClusterService {
    async fn get_identity(
        &self,
        _: Request<v1::GetIdentityRequest>,
    ) -> Result<Response<v1::GetIdentityResponse>, Status> {
        Ok(Response::new(v1::GetIdentityResponse { identity: Some(identity(&self.node)?) }))
    }

    async fn bootstrap(
        &self,
        request: Request<v1::BootstrapRequest>,
    ) -> Result<Response<v1::BootstrapResponse>, Status> {
        let BootstrapRequest { cluster, initial_members, version, instance } =
            BootstrapRequest::read(request.get_ref())?;
        self.node.bootstrap(cluster, initial_members, version, instance).await?;
        Ok(Response::new(v1::BootstrapResponse { identity: Some(identity(&self.node)?) }))
    }

    async fn allocate_member(
        &self,
        request: Request<v1::AllocateMemberRequest>,
    ) -> Result<Response<v1::AllocateMemberResponse>, Status> {
        Caller::of(&request).facts().detail(&request.get_ref().name);
        let forward = |leader, request| async move { ClusterClient::new(leader).allocate_member(request).await };
        self.forwarder.execute(self.node.member_even_if_fenced()?, request, allocate, forward).await
    }

    async fn join(&self, request: Request<v1::JoinRequest>) -> Result<Response<v1::JoinResponse>, Status> {
        let JoinRequest { cluster, instance, member } = JoinRequest::read(request.get_ref())?;
        self.node.join(cluster, instance, member).await?;
        Ok(Response::new(v1::JoinResponse { identity: Some(identity(&self.node)?) }))
    }

    async fn change_members(
        &self,
        request: Request<v1::ChangeMembersRequest>,
    ) -> Result<Response<v1::ChangeMembersResponse>, Status> {
        Caller::of(&request).facts().detail(list(&request.get_ref().changes, |change| {
            format!("{} {}", change.action().as_str_name(), change.member_id)
        }));
        let forward = |leader, request| async move { ClusterClient::new(leader).change_members(request).await };
        let local = |member, request| change(member, request, self.node.membership());
        self.forwarder.execute(self.node.member_even_if_fenced()?, request, local, forward).await
    }

    async fn list_members(
        &self,
        _: Request<v1::ListMembersRequest>,
    ) -> Result<Response<v1::ListMembersResponse>, Status> {
        let configuration = configuration(&self.node.member_even_if_fenced()?);
        // A member that still waits for its first leader knows no other members, so the caller must ask another node.
        if configuration.conf_index == 0 {
            return Err(ApiError::NoLeader.into());
        }
        Ok(Response::new(v1::ListMembersResponse { configuration: Some(configuration) }))
    }

    async fn transfer_leadership(
        &self,
        request: Request<v1::TransferLeadershipRequest>,
    ) -> Result<Response<v1::TransferLeadershipResponse>, Status> {
        let forward = |leader, request| async move { ClusterClient::new(leader).transfer_leadership(request).await };
        self.forwarder.execute(self.node.member_even_if_fenced()?, request, transfer, forward).await
    }

    async fn raise_version(
        &self,
        request: Request<v1::RaiseVersionRequest>,
    ) -> Result<Response<v1::RaiseVersionResponse>, Status> {
        Caller::of(&request)
            .facts()
            .detail(or_dry_run(request.get_ref().dry_run, format!("version {}", request.get_ref().version)));
        let forward = |leader, request| async move { ClusterClient::new(leader).raise_version(request).await };
        let node = self.node.clone();
        let local = |member, request| async move {
            let raising = async move { version::raise(&node, &member, &request).await };
            // A separate task: if the caller disconnects, no member may be added until the version is decided.
            tokio::spawn(raising).await.unwrap_or(Err(ApiError::OutcomeUnknown { leader: None }))
        };
        self.forwarder.execute(self.node.member_even_if_fenced()?, request, local, forward).await
    }

    async fn set_limits(
        &self,
        request: Request<v1::SetLimitsRequest>,
    ) -> Result<Response<v1::SetLimitsResponse>, Status> {
        Caller::of(&request).facts().detail(or_dry_run(
            request.get_ref().dry_run,
            list(&request.get_ref().limits, |limit| format!("{}={}", limit.name, limit.value)),
        ));
        let forward = |leader, request| async move { ClusterClient::new(leader).set_limits(request).await };
        self.forwarder.execute(self.node.member_even_if_fenced()?, request, set_limits, forward).await
    }

    async fn revoke(&self, request: Request<v1::RevokeRequest>) -> Result<Response<v1::RevokeResponse>, Status> {
        let (access, caller) = (self.node.access().clone(), Caller::of(&request));
        access.check_unchanged(&caller)?;
        // Only valid entries: somebody may send a token instead of its id.
        let entries: Vec<Revocation> =
            request.get_ref().entries.iter().filter_map(|entry| entry.parse().ok()).collect();
        caller.facts().detail(list(&entries, Revocation::to_string));
        let forward = |leader, request| async move { ClusterClient::new(leader).revoke(request).await };
        let local = |member, request| async move { revoke::revoke(&member, &access, &caller, &request).await };
        self.forwarder.execute(self.node.member_even_if_fenced()?, request, local, forward).await
    }

    async fn learn_peers(
        &self,
        request: Request<v1::LearnPeersRequest>,
    ) -> Result<Response<v1::LearnPeersResponse>, Status> {
        Ok(Response::new(learn_peers(&self.node.member_even_if_fenced()?, request.get_ref())?))
    }

    async fn recover(&self, request: Request<v1::RecoverRequest>) -> Result<Response<v1::RecoverResponse>, Status> {
        let RecoverRequest { lost, instance } = RecoverRequest::read(request.get_ref())?;
        let new = self.node.begin_recovery(&lost, instance).await?;
        Caller::of(&request).facts().detail(format!("cluster {lost} becomes {new}"));
        Ok(Response::new(v1::RecoverResponse { cluster_id: new.to_string() }))
    }

    async fn set_log_level(
        &self,
        request: Request<v1::SetLogLevelRequest>,
    ) -> Result<Response<v1::SetLogLevelResponse>, Status> {
        Caller::of(&request).facts().detail(&request.get_ref().level);
        let invalid = || ApiError::field("level", "use error, warn, info, debug, or a filter such as info,raft=debug");
        let level = match request.into_inner().level {
            level if level.is_empty() => self.node.settings().configuration.log.level.clone(),
            level if is_allowed_filter(&level) => level,
            _ => return Err(invalid().into()),
        };
        change_filter(&level).map_err(|_| invalid())?;
        Ok(Response::new(v1::SetLogLevelResponse { level }))
    }

    async fn get_status(
        &self,
        request: Request<v1::GetStatusRequest>,
    ) -> Result<Response<v1::GetStatusResponse>, Status> {
        let caller = Caller::of(&request);
        let status = status(&self.node, &caller).await?;
        let lists = status::lists(&self.node, &caller, &request.get_ref().series);
        Ok(Response::new(v1::GetStatusResponse { lists, ..status }))
    }

    async fn inspect_state(
        &self,
        request: Request<v1::InspectStateRequest>,
    ) -> Result<Response<v1::InspectStateResponse>, Status> {
        let key = comparison_key(&request.get_ref().comparison_key)?;
        Ok(Response::new(diagnostics::inspect(self.node.member_even_if_fenced()?, key).await?))
    }

    async fn get_diagnostics(
        &self,
        request: Request<v1::GetDiagnosticsRequest>,
    ) -> Result<Response<v1::GetDiagnosticsResponse>, Status> {
        Ok(Response::new(diagnostics::diagnostics(&self.node, &Caller::of(&request)).await))
    }
}

/// The parts of a change, for the audit log.
fn list<T>(parts: &[T], describe: impl Fn(&T) -> String) -> String {
    parts.iter().map(describe).collect::<Vec<_>>().join(", ")
}

fn or_dry_run(is_dry_run: bool, change: String) -> String {
    if is_dry_run { format!("dry run: {change}") } else { change }
}

/// Allocates a member id to an instance, or returns the one that it has.
async fn allocate(member: Member, request: v1::AllocateMemberRequest) -> Result<v1::AllocateMemberResponse, ApiError> {
    let Allocation { cluster, record } = Allocation::read(&request)?;
    check_cluster(&member, &cluster)?;
    let (instance, replaces) = (record.instance, record.replaces);
    match member.propose(Command::AllocateMember { instance, record: record.clone(), replaces }).await? {
        Reply::Member { id } => {
            correct_addresses(&member, id, record).await?;
            Ok(v1::AllocateMemberResponse { member_id: id.0 })
        }
        other => Err(unexpected(&other)),
    }
}

/// Updates a member's addresses to the ones that it reports now. An id that was allocated earlier keeps its old
/// addresses, and a node that the leader cannot reach never learns of a leader to register with.
async fn correct_addresses(member: &Member, id: MemberId, given: MemberRecord) -> Result<(), ApiError> {
    let Some(known) = member.consensus.state().member(id).cloned() else { return Ok(()) };
    let MemberRecord { client_address, peer_address, http_address, .. } = given;
    let corrected = MemberRecord { client_address, peer_address, http_address, ..known.clone() };
    if corrected != known {
        member.propose(Command::RegisterMember { record: corrected }).await?;
    }
    Ok(())
}

/// Carries out one membership change.
async fn change(
    member: Member,
    request: v1::ChangeMembersRequest,
    members: &RwLock<()>,
) -> Result<v1::ChangeMembersResponse, ApiError> {
    let ChangeRequest { cluster, expected_conf_index, parts, replaced_silence } = ChangeRequest::read(&request)?;
    check_cluster(&member, &cluster)?;
    // Most refusals of a change are decided without an entry.
    member.read_index().await?;
    let Ok(_shared) = members.try_read() else {
        return Err(ApiError::ChangeInFlight { index: member.consensus.state().configuration().index });
    };
    version::admit(&member, &parts).await?;
    let time = member.consensus.leader_time().unwrap_or_else(|| member.consensus.state().clock());
    let change = MembershipChange { time, expected_conf_index, parts };
    member.consensus.change_members(change, replaced_silence).await.map_err(|error| member.api_error(error))?;
    Ok(v1::ChangeMembersResponse { configuration: Some(configuration(&member)) })
}

/// Transfers leadership to a voter.
async fn transfer(
    member: Member,
    request: v1::TransferLeadershipRequest,
) -> Result<v1::TransferLeadershipResponse, ApiError> {
    let TransferRequest { cluster, to } = TransferRequest::read(&request)?;
    check_cluster(&member, &cluster)?;
    // Neither "this member leads already" nor "that member is not a voter" needs an entry.
    member.read_index().await?;
    let leader = member.consensus.transfer_leadership(to).await.map_err(|error| member.api_error(error))?;
    Ok(v1::TransferLeadershipResponse { leader_id: leader.0 })
}

/// Changes limits of rounds, or only checks the change.
async fn set_limits(member: Member, request: v1::SetLimitsRequest) -> Result<v1::SetLimitsResponse, ApiError> {
    check_cluster(&member, &cluster_id(&request.cluster_id)?)?;
    let changes: BTreeMap<_, _> = request.limits.iter().map(|limit| (limit.name.clone(), limit.value)).collect();
    if changes.len() < request.limits.len() {
        return Err(ApiError::field("limits", "a limit is named twice"));
    }
    member.read_index().await?;
    let (current, changed) = {
        let state = member.consensus.state();
        (state.limits().clone(), state.limits_with(&changes)?)
    };
    if changed != current && !request.dry_run {
        member.propose(Command::SetLimits { changes: changes.clone() }).await?;
        tracing::info!(?changes, "changed the limits of rounds");
    }
    Ok(v1::SetLimitsResponse { limits: wire::limits(&changed) })
}

/// The configuration that this member has applied.
fn configuration(member: &Member) -> v1::Configuration {
    let (term, leader) = {
        let status = member.consensus.status();
        let status = status.borrow();
        (status.term, status.leader)
    };
    wire::configuration(&member.consensus.state(), term, leader)
}

/// Rejects a call that is meant for another cluster.
fn check_cluster(member: &Member, given: &ClusterId) -> Result<(), ApiError> {
    let ours = member.consensus.cluster_id();
    if given == ours { Ok(()) } else { Err(ApiError::WrongCluster { ours: ours.clone() }) }
}

/// Uses the given addresses from now on, except for members that are already connected. A follower with a leader needs
/// none.
///
/// A member learns addresses from its log, and from members that contact it. If all members have moved to other
/// addresses than those in the log, none of them can make the first contact, so an administrator provides them.
fn learn_peers(member: &Member, request: &v1::LearnPeersRequest) -> Result<v1::LearnPeersResponse, ApiError> {
    let PeerAddresses { cluster, peers } = PeerAddresses::read(request)?;
    check_cluster(member, &cluster)?;
    let status = member.consensus.status().borrow().clone();
    let is_active = |peer: MemberId| status.progress.iter().any(|of| of.member == peer && of.active);
    if status.leader.is_none() || status.leads() {
        for (peer, address) in peers.into_iter().filter(|(peer, _)| !is_active(*peer)) {
            tracing::info!(member = %peer, address, "an administrator provided the address of another member");
            member.consensus.transport().learn_peer(peer, address, None);
        }
    }
    Ok(v1::LearnPeersResponse {})
}
