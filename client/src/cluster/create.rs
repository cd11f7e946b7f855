//! Creates a cluster.

use std::{
    cmp::Reverse,
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    sync::Arc,
};

use futures_util::future::try_join_all;
use silhouette_proto::{MINIMUM_VERSION, v1::BootstrapRequest};

use super::{
    ClusterStep, Configuration, Deadline, Identity, MemberState,
    add::advice_to_replace,
    identify_all, membership,
    membership::{Admission, Observe},
};
use crate::{
    Address, ClusterId, Error, Reason,
    network::{Call, Network, RetryingCall, cluster},
    request::with_request_id,
};

/// Creates a cluster from the client's endpoints; made by [`Cluster::create`](super::Cluster::create), started by
/// `.await`.
#[must_use = "it creates a cluster when it is awaited"]
pub struct Create<'a> {
    network: Arc<Network>,
    requested_id: Option<ClusterId>,
    observe: Observe<'a>,
}

impl<'a> Create<'a> {
    pub(super) fn new(network: Arc<Network>) -> Self {
        Self { network, requested_id: None, observe: Box::new(|_| ()) }
    }

    /// Sets the id of the new cluster, or of a partly created one to resume. By default the id is random.
    pub fn cluster_id(mut self, id: ClusterId) -> Self {
        self.requested_id = Some(id);
        self
    }

    /// Sets a callback that gets each step.
    pub fn on_step(mut self, observe: impl FnMut(&ClusterStep) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }

    /// Only runs the checks that come before any change. Creating the cluster would fail with the same error.
    pub async fn check(self) -> Result<(), Error> {
        plan(&self.network, self.requested_id.as_ref(), &mut Deadline::new(&self.network)).await.map(|_| ())
    }

    async fn run(mut self) -> Result<Configuration, Error> {
        let network = &self.network;
        let mut deadline = Deadline::new(network);
        let Plan { mut nodes, existing } = plan(network, self.requested_id.as_ref(), &mut deadline).await?;
        let id = match self.requested_id {
            Some(id) => id,
            None => ClusterId::random()?,
        };
        (self.observe)(&ClusterStep::Named(id.clone()));
        let existing = if let Some(existing) = existing {
            existing
        } else {
            let existing = bootstrap(network, &id, &nodes, &deadline).await?;
            nodes[0].1.state = MemberState::Voter;
            (self.observe)(&ClusterStep::Bootstrapped(nodes[0].0.clone()));
            existing
        };
        check_existing(&existing, &id, &nodes)?;
        let joining: Vec<_> = nodes.into_iter().filter(|(_, node)| node.state != MemberState::Voter).collect();
        let admission = Admission { network, current: &existing, nodes: &joining, replaces: None };
        let mut configuration = admission.run(&mut deadline, &mut self.observe).await?;
        while !configuration.formed || configuration.joint || configuration.leader.is_none() {
            if !deadline.pause().await {
                return Err(Error::timed_out("waiting for the cluster to form", deadline.whole()));
            }
            configuration = membership::ask_all(network, &mut deadline).await?;
        }
        Ok(configuration)
    }
}

impl<'a> IntoFuture for Create<'a> {
    type Output = Result<Configuration, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run())
    }
}

impl fmt::Debug for Create<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Create").field("cluster_id", &self.requested_id).finish_non_exhaustive()
    }
}

/// The nodes to create a cluster from, and the cluster's configuration if it is already partly created.
struct Plan {
    nodes: Vec<(Address, Identity)>,
    existing: Option<Configuration>,
}

/// How often the endpoints are asked before their cluster counts as having lost its only voter.
const PLAN_ATTEMPTS: u32 = 6;

/// Asks every endpoint, and decides how to create a cluster from them.
async fn plan(
    network: &Arc<Network>,
    requested_id: Option<&ClusterId>,
    deadline: &mut Deadline,
) -> Result<Plan, Error> {
    // Another host may be creating the cluster: its first node becomes a member a moment before it votes.
    for _ in 1..PLAN_ATTEMPTS {
        let plan = plan_once(network, requested_id, deadline).await;
        let lacks_voter = matches!(&plan, Err(error) if error.known_reason() == Some(Reason::NoVoter));
        if !lacks_voter || !deadline.pause().await {
            return plan;
        }
    }
    plan_once(network, requested_id, deadline).await
}

async fn plan_once(
    network: &Arc<Network>,
    requested_id: Option<&ClusterId>,
    deadline: &Deadline,
) -> Result<Plan, Error> {
    let mut nodes = identify_all(network, network.directory().endpoints(), deadline).await?;
    sort_by_instance(&mut nodes);
    let existing = match decide(&nodes, requested_id)? {
        Creation::FromScratch => None,
        Creation::Resumed => {
            let voters = nodes.iter().filter(|(_, identity)| identity.state == MemberState::Voter);
            let ask = |node: Address| async move {
                let configuration = membership::ask(network, &node, deadline).await?;
                Ok::<_, Error>((node, configuration))
            };
            let views = try_join_all(voters.map(|(node, _)| ask(node.clone()))).await?;
            Some(resume(&nodes, &views)?)
        }
    };
    Ok(Plan { nodes, existing })
}

/// Makes the first node the only voter of a new cluster that waits for all of the nodes. Does nothing if it already is.
async fn bootstrap(
    network: &Arc<Network>,
    id: &ClusterId,
    nodes: &[(Address, Identity)],
    deadline: &Deadline,
) -> Result<Configuration, Error> {
    let (first_node, identity) = &nodes[0];
    let request = BootstrapRequest {
        cluster_id: id.to_string(),
        initial_members: nodes.len() as u32,
        instance_id: identity.instance.clone(),
        // The latest version that all nodes support. It can be raised later.
        version: nodes.iter().map(|(_, node)| node.latest_cluster_version).min().unwrap_or_default(),
    };
    let ask = |connection| {
        let request = request.clone();
        async move { cluster(connection).bootstrap(request).await }
    };
    let call = Call::changes("bootstrapping the first node");
    RetryingCall::at(network, first_node.clone(), call, deadline.left()).answer(ask).await?;
    membership::ask(network, first_node, deadline).await
}

/// Checks that a partly created cluster is the requested one: it must have this id and size and, if it was already
/// completed, exactly these nodes, so that a node that lost its disk is not added by accident. Pure.
fn check_existing(existing: &Configuration, id: &ClusterId, nodes: &[(Address, Identity)]) -> Result<(), Error> {
    if existing.cluster != *id {
        return Err(Error::inconsistent("the first node's cluster", format!("it is {}", existing.cluster)));
    }
    if existing.initial_members as usize != nodes.len() {
        let problem =
            format!("cluster {id} was created with {} endpoints, not {}", existing.initial_members, nodes.len());
        return Err(Error::precondition(Reason::AlreadyInitialised, problem));
    }
    let outsider = nodes.iter().find(|(_, identity)| existing.of_instance(&identity.instance).is_none());
    match outsider {
        Some((node, identity)) if existing.formed => {
            let problem = match existing.lost_at(node, identity).first() {
                Some(lost) => advice_to_replace(node, *lost),
                None => format!("cluster {id} already exists, and {node} is not a member of it; add it instead"),
            };
            Err(Error::precondition(Reason::AlreadyInitialised, problem))
        }
        _ => Ok(()),
    }
}

/// How to create a cluster.
#[derive(Debug, PartialEq, Eq)]
enum Creation {
    /// All nodes are uninitialised: bootstrap the first one.
    FromScratch,
    /// The cluster is partly created: a node already votes.
    Resumed,
}

/// Sorts nodes by instance id, the order in which they get member ids. Hosts that create a cluster from the same nodes
/// at the same time thus start with the same node, in whatever order each host passes them.
fn sort_by_instance(nodes: &mut [(Address, Identity)]) {
    nodes.sort_by(|(_, one), (_, other)| one.instance.cmp(&other.instance));
}

/// Decides how to create a cluster, from the identity of every endpoint and the requested cluster id, if there is one.
fn decide(nodes: &[(Address, Identity)], requested_id: Option<&ClusterId>) -> Result<Creation, Error> {
    if !matches!(nodes.len(), 1 | 3 | 5) {
        let found = nodes.len();
        return Err(Error::InvalidArgument(format!("a cluster is created from 1, 3 or 5 endpoints, not {found}")));
    }
    for (index, (node, identity)) in nodes.iter().enumerate() {
        if let Some((duplicate, _)) = nodes[..index].iter().find(|(_, other)| other.instance == identity.instance) {
            return Err(Error::InvalidArgument(format!("{duplicate} and {node} are the same node")));
        }
    }
    for (node, identity) in nodes {
        if identity.latest_cluster_version < MINIMUM_VERSION {
            let problem = format!(
                "{node} runs silhouette {}, which does not support cluster version {MINIMUM_VERSION}; install a newer release on it",
                identity.version
            );
            return Err(Error::precondition(Reason::VersionUnsupported, problem));
        }
        let state = identity.state;
        match (&identity.cluster, requested_id) {
            (None, _) if state == MemberState::Uninitialised => {}
            (Some(cluster), Some(requested_id)) if cluster == requested_id && state != MemberState::Removed => {}
            (cluster, _) => {
                let status = match cluster {
                    Some(id) if state == MemberState::Removed => format!("was removed from cluster {id}"),
                    Some(id) => format!("already belongs to cluster {id}"),
                    None => format!("is {state}"),
                };
                let problem = format!("{node} {status}, so it cannot be used for a new cluster");
                return Err(Error::precondition(Reason::AlreadyInitialised, problem));
            }
        }
    }
    if nodes.iter().all(|(_, identity)| identity.state == MemberState::Uninitialised) {
        return Ok(Creation::FromScratch);
    }
    if nodes.iter().any(|(_, identity)| identity.state == MemberState::Voter) {
        return Ok(Creation::Resumed);
    }
    let waiting = addresses(nodes.iter().filter(|(_, identity)| identity.cluster.is_some()));
    let problem = format!(
        "{waiting} are waiting to join the cluster, but no endpoint is a voter; if the cluster was never completed and \
         the disk of its first node is lost, stop them, empty their data directories, start them again, and repeat the \
         command"
    );
    Err(Error::precondition(Reason::NoVoter, problem))
}

/// Chooses the cluster to resume, from those that the voters among `nodes` belong to. `views` has the configuration
/// that each voter has applied.
///
/// Several clusters can have the same name: several nodes may have been bootstrapped with it, by hosts that passed
/// different endpoints. They are distinguished by the nodes that they gave member ids to.
fn resume(nodes: &[(Address, Identity)], views: &[(Address, Configuration)]) -> Result<Configuration, Error> {
    // Only a cluster that was formed can have rounds.
    let order = |(index, (_, view)): &(usize, &(Address, Configuration))| (view.formed, view.index, Reverse(*index));
    let Some((_, (_, kept))) = views.iter().enumerate().max_by_key(order) else {
        return Err(Error::inconsistent("the cluster", "it has no voters"));
    };
    let outsiders: Vec<_> = nodes.iter().filter(|(_, node)| node.cluster.is_some() && !kept.knows(node)).collect();
    if outsiders.is_empty() {
        return Ok(kept.clone());
    }
    let id = &kept.cluster;
    let is_unformed = |node: &Address| views.iter().any(|(voter, view)| voter == node && !view.formed);
    let hold_nothing =
        outsiders.iter().all(|(node, identity)| identity.state == MemberState::Joining || is_unformed(node));
    let outsiders = addresses(outsiders);
    let problem = if hold_nothing {
        format!(
            "there are several clusters called {id}, probably created by several hosts at the same time; to merge \
             them, stop {outsiders}, which hold no round, empty their data directories, start them again, and repeat \
             the command"
        )
    } else {
        format!(
            "there is another cluster called {id}, of {outsiders}, which may hold rounds; pass endpoints of only one \
             of them; to merge them, stop {outsiders}, empty their data directories, start them again, and add them"
        )
    };
    Err(Error::precondition(Reason::AlreadyInitialised, problem))
}

fn addresses<'a>(nodes: impl IntoIterator<Item = &'a (Address, Identity)>) -> String {
    nodes.into_iter().map(|(node, _)| node.as_str()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::configuration::tests::configuration;

    fn node(number: u8, state: MemberState, cluster: Option<&str>) -> (Address, Identity) {
        let identity = Identity {
            instance: format!("{number:032x}"),
            state,
            cluster: cluster.map(|id| id.parse().expect("an id")),
            member: None,
            name: format!("node-{number}"),
            addresses: super::super::Addresses::default(),
            version: String::new(),
            latest_cluster_version: MINIMUM_VERSION,
        };
        (format!("node-{number}:1").parse().expect("an address"), identity)
    }

    fn uninitialised(number: u8) -> (Address, Identity) {
        node(number, MemberState::Uninitialised, None)
    }

    fn reason(outcome: Result<Creation, Error>) -> Reason {
        outcome.expect_err("refused").known_reason().expect("a known reason")
    }

    #[test]
    fn uninitialised_nodes_form_a_new_cluster() {
        let id = "c1".parse().expect("an id");
        assert_eq!(decide(&[uninitialised(1)], None).expect("allowed"), Creation::FromScratch);
        assert_eq!(
            decide(&[uninitialised(1), uninitialised(2), uninitialised(3)], Some(&id)).expect("allowed"),
            Creation::FromScratch
        );
    }

    #[test]
    fn no_cluster_is_created_below_the_minimum_version() {
        let mut nodes = [1, 2, 3].map(uninitialised);
        nodes[2].1.latest_cluster_version = MINIMUM_VERSION - 1;
        assert_eq!(reason(decide(&nodes, None)), Reason::VersionUnsupported);
    }

    #[test]
    fn a_node_of_a_cluster_is_refused_unless_that_cluster_is_being_resumed() {
        let (id, other) = ("c1".parse().expect("an id"), "c2".parse().expect("an id"));
        let nodes =
            [uninitialised(1), node(2, MemberState::Voter, Some("c1")), node(3, MemberState::Joining, Some("c1"))];
        assert_eq!(reason(decide(&nodes, None)), Reason::AlreadyInitialised);
        assert_eq!(reason(decide(&nodes, Some(&other))), Reason::AlreadyInitialised);
        assert_eq!(decide(&nodes, Some(&id)).expect("resumed"), Creation::Resumed);
        let removed = [node(1, MemberState::Removed, Some("c1"))];
        assert_eq!(reason(decide(&removed, Some(&id))), Reason::AlreadyInitialised);
    }

    #[test]
    fn a_cluster_that_lost_its_voter_is_not_bootstrapped_again() {
        let id = "c1".parse().expect("an id");
        let nodes =
            [uninitialised(1), node(2, MemberState::Joining, Some("c1")), node(3, MemberState::Joining, Some("c1"))];
        assert_eq!(reason(decide(&nodes, Some(&id))), Reason::NoVoter);
    }

    #[test]
    fn the_lowest_instance_id_comes_first_in_any_order_of_endpoints() {
        for order in [[1, 2, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]] {
            let mut nodes = order.map(uninitialised);
            sort_by_instance(&mut nodes);
            assert_eq!(nodes.map(|(node, _)| node.to_string()), ["node-1:1", "node-2:1", "node-3:1"]);
        }
    }

    /// The configuration that a cluster's first node reports: itself as member 1, and `joined` as members 2 and up.
    fn bootstrapped_by(first_node: u8, joined: &[u8], formed: bool) -> (Address, Configuration) {
        let states = vec![MemberState::Joining; joined.len() + 1];
        let mut reported = Configuration { formed, ..configuration(&states) };
        for (member, number) in reported.members.iter_mut().zip([&[first_node], joined].concat()) {
            member.instance = format!("{number:032x}");
        }
        (format!("node-{first_node}:1").parse().expect("an address"), reported)
    }

    fn member(number: u8, id: u64, state: MemberState) -> (Address, Identity) {
        let (address, identity) = node(number, state, Some("c1"));
        (address, Identity { member: crate::MemberId::new(id), ..identity })
    }

    #[test]
    fn several_clusters_with_one_name_are_reported_with_advice() {
        use MemberState::{Joining, Voter};
        let one = [member(1, 1, Voter), member(2, 2, Joining), uninitialised(3)];
        assert_eq!(resume(&one, &[bootstrapped_by(1, &[2], false)]).expect("one cluster").members.len(), 2);

        // Nodes 1 and 2 have each bootstrapped a cluster. Node 2 also has an id in the first; node 3 is in the second.
        let split = [member(1, 1, Voter), member(2, 1, Voter), member(3, 2, Joining)];
        let reported = [bootstrapped_by(1, &[2], false), bootstrapped_by(2, &[3], false)];
        let problem = resume(&split, &reported).expect_err("two clusters").to_string();
        assert!(problem.contains("stop node-2:1, node-3:1, which hold no round"), "{problem}");

        // The cluster that was formed is kept, as it may hold rounds.
        let reported = [bootstrapped_by(1, &[], false), bootstrapped_by(2, &[3], true)];
        let problem = resume(&split, &reported).expect_err("two clusters").to_string();
        assert!(problem.contains("stop node-1:1, which hold no round"), "{problem}");
        let reported = [bootstrapped_by(1, &[], true), bootstrapped_by(2, &[3], true)];
        let problem = resume(&split, &reported).expect_err("two clusters").to_string();
        assert!(
            problem.contains("another cluster called c1, of node-2:1, node-3:1, which may hold rounds"),
            "{problem}"
        );
    }

    #[test]
    fn the_number_of_nodes_is_odd_and_each_counts_once() {
        assert_eq!(reason(decide(&[], None)), Reason::InvalidArgument);
        assert_eq!(reason(decide(&[uninitialised(1), uninitialised(2)], None)), Reason::InvalidArgument);
        assert_eq!(
            reason(decide(&[uninitialised(1), uninitialised(2), uninitialised(1)], None)),
            Reason::InvalidArgument
        );
    }
}
