//! Implements the operations of administrators: inspecting nodes, creating a cluster, changing its members and leader.
//!
//! Every change is idempotent. Changes carry the cluster's id and the configuration that they are based on. If another
//! administrator's change comes first, the change is planned again from the new configuration.

mod add;
mod configuration;
mod create;
mod limits;
mod membership;
mod reconnect;
mod recover;
mod revoke;
mod status;
mod upgrade;

use std::{fmt, sync::Arc, time::Duration};

pub use add::Add;
pub use configuration::{Addresses, Configuration, Identity, LogIndex, Member, MemberState, Term};
pub use create::Create;
use futures_util::future::{join_all, try_join_all};
pub use limits::Limits;
pub use recover::Recovery;
use silhouette_proto::v1::{
    GetDiagnosticsRequest, GetIdentityRequest, GetStatusRequest, MemberAction, SetLogLevelRequest,
    TransferLeadershipRequest,
};
pub use status::{ChangeKind, Diagnostics, LoggedChange, NodeStatus};
use tokio::time::{Instant, sleep};
pub use upgrade::Upgrade;

use crate::{
    Address, ClusterId, Error, MemberId, Reason,
    network::{Backoff, Call, Network, RetryingCall, cluster},
    request,
    request::with_request_id,
};

const IDENTIFYING: Call = Call::reads("identifying the node");

/// An administrator's access to a cluster; made by [`Client::cluster`](crate::Client::cluster).
///
/// ```no_run
/// use silhouette_client::Client;
///
/// # async fn run() -> Result<(), silhouette_client::Error> {
/// let client = Client::builder().endpoints(["10.0.0.1:7601", "10.0.0.2:7601", "10.0.0.3:7601"]).build()?;
/// let formed = client.cluster().create().await?;
/// println!("cluster {} has {} voters", formed.cluster, formed.voters().count());
///
/// // The disk of member 2 is lost; a new node takes its place.
/// let lost = "2".parse()?;
/// client.cluster().add(["10.0.0.4:7601".parse()?]).replaces(lost).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct Cluster {
    network: Arc<Network>,
}

impl Cluster {
    pub(crate) fn new(network: Arc<Network>) -> Self {
        Self { network }
    }

    /// The endpoints that the client was given, without discovered members.
    pub fn endpoints(&self) -> Vec<Address> {
        self.network.directory().endpoints()
    }

    /// Asks a node for its identity, without retries. Every node answers, even an uninitialised one.
    pub async fn identity(&self, node: &Address) -> Result<Identity, Error> {
        let ask = |connection| async move { cluster(connection).get_identity(GetIdentityRequest {}).await };
        Identity::from_response(self.network.call_once(node, IDENTIFYING, ask).await?.identity)
    }

    /// Asks a node for its status, without retries.
    pub async fn status(&self, node: &Address) -> Result<NodeStatus, Error> {
        let call = Call::reads("asking for the node's status");
        let ask = |connection| async move { cluster(connection).get_status(GetStatusRequest::default()).await };
        NodeStatus::from_response(self.network.call_once(node, call, ask).await?)
    }

    /// Asks every endpoint, and every member if the client may discover them, for its status. The result has an error
    /// for each node that does not answer.
    pub async fn statuses(&self) -> Vec<(Address, Result<NodeStatus, Error>)> {
        self.at_each_node(|node| async move { self.status(&node).await }).await
    }

    /// Asks a node for its diagnostics, without retries. Every running node answers, whatever its condition.
    pub async fn diagnostics(&self, node: &Address) -> Result<Diagnostics, Error> {
        let call = Call::reads("asking for the node's diagnostics");
        let ask = |connection| async move { cluster(connection).get_diagnostics(GetDiagnosticsRequest {}).await };
        Diagnostics::from_response(self.network.call_once(node, call, ask).await?)
    }

    /// Asks every endpoint, and every member if the client may discover them, for its diagnostics. The result has an
    /// error for each node that does not answer.
    pub async fn all_diagnostics(&self) -> Vec<(Address, Result<Diagnostics, Error>)> {
        self.at_each_node(|node| async move { self.diagnostics(&node).await }).await
    }

    /// Changes the log level of every endpoint, and of every member if the client may discover them, until the node
    /// restarts. `None` restores each node's configured level. The result has each node's new level, or its error.
    pub async fn set_log_level(&self, level: Option<&str>) -> Vec<(Address, Result<String, Error>)> {
        self.at_each_node(|node| async move {
            let request = || SetLogLevelRequest { level: level.unwrap_or_default().to_owned() };
            let ask = |connection| async move { cluster(connection).set_log_level(request()).await };
            Ok(self.network.call_once(&node, Call::changes("changing the log level"), ask).await?.level)
        })
        .await
    }

    /// Calls all known nodes at once, after discovering members if the client may do so.
    async fn at_each_node<F: Future>(&self, call: impl Fn(Address) -> F) -> Vec<(Address, F::Output)> {
        if self.network.settings().discover_members {
            self.network.discover().await;
        }
        let nodes = self.network.directory().addresses();
        let outcomes = join_all(nodes.iter().cloned().map(call)).await;
        nodes.into_iter().zip(outcomes).collect()
    }

    /// The cluster's current configuration. Each node is asked once; `None` if none knows it.
    pub async fn present_members(&self) -> Option<Configuration> {
        membership::ask_each(&self.network).await.0
    }

    /// The cluster's configuration, as applied by its leader or, without a leader, by the most up-to-date node.
    ///
    /// # Errors
    /// [`Error::Refused`] with `UNINITIALISED` if no endpoint belongs to a cluster.
    pub async fn members(&self) -> Result<Configuration, Error> {
        with_request_id(membership::ask_all(&self.network, &mut Deadline::new(&self.network))).await
    }

    /// Creates a cluster from the client's endpoints: 1, 3 or 5 uninitialised nodes. Started by `.await`.
    ///
    /// It asks every endpoint first, and changes nothing unless all are uninitialised, or [`Create::cluster_id`] is
    /// that of a partly created cluster, whose creation it then resumes.
    ///
    /// # Errors
    /// [`Error::Precondition`] if an endpoint already belongs to a cluster; [`Error::Unreachable`] if one cannot be
    /// reached. After the first endpoint has been initialised, any error leaves the cluster partly created. Resume its
    /// creation with its id, which [`ClusterStep::Named`] contains.
    pub fn create<'a>(&self) -> Create<'a> {
        Create::new(Arc::clone(&self.network))
    }

    /// Adds nodes as voters. Each first becomes a learner; once all have caught up, they are promoted together. Started
    /// by `.await`.
    ///
    /// # Errors
    /// [`Error::Precondition`] if a node belongs to another cluster, or if two voters would result;
    /// [`Error::Refused`] with `NOT_CAUGHT_UP` if a learner did not catch up in time: repeat the call.
    pub fn add<'a>(&self, nodes: impl IntoIterator<Item = Address>) -> Add<'a> {
        Add::new(Arc::clone(&self.network), nodes.into_iter().collect())
    }

    /// Removes members in one change. Their ids are never reused, and their data directories must be emptied before the
    /// nodes can join any cluster. Removing a member again is not an error.
    ///
    /// # Errors
    /// [`Error::Refused`] with `MEMBER_NOT_FOUND`, or with `CHANGE_UNSAFE` if two voters would be left, or no live
    /// quorum, or a Ready round that only a minority holds.
    pub async fn remove(&self, members: impl IntoIterator<Item = MemberId>) -> Result<Configuration, Error> {
        let leaving: Vec<_> = members.into_iter().collect();
        if leaving.is_empty() {
            return Err(Error::InvalidArgument("no members to remove were given".to_owned()));
        }
        let (network, what) = (&self.network, "removing members");
        let mut deadline = Deadline::new(network);
        let remove = |member: &MemberId| (*member, MemberAction::Remove);
        // The first request contains all members, so that the cluster itself reports unknown ones.
        let all = |_: &Configuration| leaving.iter().map(remove).collect();
        with_request_id(async {
            match membership::apply_change(network, &mut deadline, what, all, &mut |_| ()).await {
                Err(Error::Refused(refusal)) if refusal.is(Reason::Removed) => {
                    let rest = |current: &Configuration| {
                        let is_left = |member: &&MemberId| current.member(**member).is_some();
                        leaving.iter().filter(is_left).map(remove).collect()
                    };
                    membership::apply_change(network, &mut deadline, what, rest, &mut |_| ()).await
                }
                outcome => outcome,
            }
        })
        .await
    }

    /// Reconnects members after all of their addresses have changed: sends each of the client's endpoints the addresses
    /// of the others, and waits until they have a leader. This is not needed if only one member has moved.
    ///
    /// # Errors
    /// [`Error::Precondition`] if an endpoint is not a member of the same cluster as the others, or if they have no
    /// leader within the client's timeout. The endpoints must include a majority of the voters.
    pub async fn reconnect(&self) -> Result<Configuration, Error> {
        with_request_id(reconnect::reconnect(&self.network)).await
    }

    /// Plans the recovery of a cluster that has lost a majority of its disks for good, and changes nothing yet. The client's
    /// endpoints are one surviving member and empty nodes. Each other member must have an empty node at its address, or be named
    /// in `lost`, by its name or its id.
    ///
    /// # Errors
    /// [`Error::Precondition`] if a majority may still exist, if several nodes have data, or if none has sound data.
    pub async fn plan_recovery(&self, lost: &[String]) -> Result<Recovery, Error> {
        with_request_id(recover::plan(self, lost)).await
    }

    /// Transfers leadership to a voter, or by default to the most up-to-date other voter, and waits until it leads.
    /// Does nothing if the member already leads.
    ///
    /// # Errors
    /// [`Error::Refused`] with `MEMBER_NOT_FOUND`, or if the member is not a voter.
    pub async fn transfer_leader(&self, to: Option<MemberId>) -> Result<MemberId, Error> {
        with_request_id(async {
            let id = self.members().await?.cluster;
            let ask = |connection| {
                let member_id = to.map_or(0, MemberId::get);
                let request = TransferLeadershipRequest { cluster_id: id.to_string(), member_id };
                async move { cluster(connection).transfer_leadership(request).await }
            };
            let response = self.network.call(Call::changes("transferring leadership"), ask).await?;
            MemberId::new(response.leader_id).ok_or_else(|| Error::inconsistent("the answer", "it names no leader"))
        })
        .await
    }
}

/// Asks a node for its identity, until it answers or `deadline` runs out.
async fn identify(network: &Arc<Network>, node: &Address, deadline: &Deadline) -> Result<Identity, Error> {
    let ask = |connection| async move { cluster(connection).get_identity(GetIdentityRequest {}).await };
    let attempts = RetryingCall::at(network, node.clone(), IDENTIFYING, deadline.left());
    Identity::from_response(attempts.answer(ask).await?.identity)
}

/// Asks all nodes for their identities, in parallel. Fails if one does not answer.
async fn identify_all(
    network: &Arc<Network>,
    nodes: Vec<Address>,
    deadline: &Deadline,
) -> Result<Vec<(Address, Identity)>, Error> {
    let ask = |node: Address| async move {
        let identity = identify(network, &node, deadline).await?;
        Ok((node, identity))
    };
    try_join_all(nodes.into_iter().map(ask)).await
}

/// A step of creating a cluster or changing its members, which is either done or in progress.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClusterStep {
    /// Every endpoint has answered and can be used. The cluster has this id, with which its creation can be resumed.
    Named(ClusterId),
    /// A node has become the cluster's first voter.
    Bootstrapped(Address),
    /// The surviving node is restarting, to become the only voter of a cluster with a new id.
    Recovering(Address),
    /// A node has received its member id.
    #[non_exhaustive]
    Joined {
        /// The node.
        node: Address,
        /// Its member id.
        member: MemberId,
    },
    /// Members have become learners: they replicate, but do not vote yet.
    Learning(Vec<MemberId>),
    /// Waiting for members to catch up.
    CatchingUp(Vec<MemberId>),
    /// Members have become voters.
    Voting(Vec<MemberId>),
}

impl fmt::Display for ClusterStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Named(cluster) => write!(f, "creating cluster {cluster}"),
            Self::Bootstrapped(node) => write!(f, "{node} is the first voter"),
            Self::Recovering(node) => {
                write!(f, "waiting for {node} to restart as the only voter; if this is interrupted, repeat it")
            }
            Self::Joined { node, member } => write!(f, "{node} is member {member}"),
            Self::Learning(members) => write!(f, "copying data to {}", List(members)),
            Self::CatchingUp(members) => write!(f, "waiting for {} to catch up", List(members)),
            Self::Voting(members) => write!(f, "{} can vote now", List(members)),
        }
    }
}

struct List<'a>(&'a [MemberId]);

impl fmt::Display for List<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.len() == 1 { "member " } else { "members " })?;
        for (position, member) in self.0.iter().enumerate() {
            if position > 0 {
                f.write_str(", ")?;
            }
            member.fmt(f)?;
        }
        Ok(())
    }
}

/// The deadline of one change, including all of its steps and retries, and the pauses between these.
#[derive(Debug)]
struct Deadline {
    started: Instant,
    whole: Duration,
    shortest_attempt: Duration,
    backoff: Backoff,
    pauses: u32,
}

impl Deadline {
    /// A deadline after the client's timeout.
    fn new(network: &Network) -> Self {
        let settings = network.settings();
        let backoff = Backoff::new(settings.first_pause, settings.longest_pause);
        let (whole, shortest_attempt) = (settings.timeout, settings.shortest_attempt());
        Self { started: Instant::now(), whole, shortest_attempt, backoff, pauses: 0 }
    }

    /// The whole timeout.
    const fn whole(&self) -> Duration {
        self.whole
    }

    /// The time left.
    fn left(&self) -> Duration {
        self.whole.saturating_sub(self.started.elapsed())
    }

    /// Pauses, for longer each time. Returns false immediately if no time for another attempt would be left.
    async fn pause(&mut self) -> bool {
        self.pause_before(Duration::ZERO).await
    }

    /// Like [`Deadline::pause`], before an attempt that is expected to take this long.
    async fn pause_before(&mut self, expected: Duration) -> bool {
        let pause = self.backoff.pause(self.pauses, request::random_fraction());
        if pause + expected + self.shortest_attempt >= self.left() {
            return false;
        }
        self.pauses += 1;
        sleep(pause).await;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::Settings;

    #[tokio::test]
    async fn no_attempt_follows_a_pause_unless_it_has_time_to_finish() {
        let network = Network::new(Vec::new(), Settings::default());
        let with_left =
            |milliseconds| Deadline { whole: Duration::from_millis(milliseconds), ..Deadline::new(&network) };
        assert!(!with_left(55).pause().await && !with_left(500).pause().await);
        assert!(!with_left(3_000).pause_before(Duration::from_secs(3)).await);
        assert!(with_left(60_000).pause_before(Duration::from_secs(3)).await);
    }

    #[test]
    fn steps_are_sentences_for_users() {
        let members: Vec<_> = [2, 3].into_iter().filter_map(MemberId::new).collect();
        assert_eq!(ClusterStep::CatchingUp(members.clone()).to_string(), "waiting for members 2, 3 to catch up");
        assert_eq!(ClusterStep::Voting(members[..1].to_vec()).to_string(), "member 2 can vote now");
    }
}
