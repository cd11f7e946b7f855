//! Creates a cluster.

use std::{
    cmp::Reverse,
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    sync::Arc,
};

use futures_util::future::try_join_all;
use silhouette_proto::v1::BootstrapRequest;

use super::{
    ClusterStep, Configuration, Deadline, Identity, MemberState,
    add::takes_a_place,
    identify_all, membership,
    membership::{Admission, Observe},
};
use crate::{
    Address, ClusterId, Error, Reason,
    network::{Call, Network, RetryingCall, cluster},
    request::identified,
};

/// Creates a cluster from the client's endpoints; made by [`Cluster::create`](super::Cluster::create), started by
/// `.await`.
#[must_use = "it creates a cluster when it is awaited"]
pub struct Create<'a> {
    network: Arc<Network>,
    named: Option<ClusterId>,
    observe: Observe<'a>,
}

impl<'a> Create<'a> {
    pub(super) fn new(network: Arc<Network>) -> Self {
        Self { network, named: None, observe: Box::new(|_| ()) }
    }

    /// Sets the id of the new cluster, or of a partly created one to resume. By default the id is random.
    pub fn cluster_id(mut self, id: ClusterId) -> Self {
        self.named = Some(id);
        self
    }

    /// Sets a callback that gets each step.
    pub fn on_step(mut self, observe: impl FnMut(&ClusterStep) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }

    /// Only runs the checks that come before any change. Creating the cluster would fail with the same error.
    pub async fn check(self) -> Result<(), Error> {
        plan(&self.network, self.named.as_ref(), &mut Deadline::new(&self.network)).await.map(|_| ())
    }

    async fn run(mut self) -> Result<Configuration, Error> {
        let network = &self.network;
        let mut deadline = Deadline::new(network);
        let Plan { mut nodes, begun } = plan(network, self.named.as_ref(), &mut deadline).await?;
        let id = match self.named {
            Some(id) => id,
            None => ClusterId::random()?,
        };
        (self.observe)(&ClusterStep::Named(id.clone()));
        let begun = if let Some(begun) = begun {
            begun
        } else {
            let begun = found(network, &id, &nodes, &deadline).await?;
            nodes[0].1.state = MemberState::Voter;
            (self.observe)(&ClusterStep::Bootstrapped(nodes[0].0.clone()));
            begun
        };
        check_begun(&begun, &id, &nodes)?;
        let joining: Vec<_> = nodes.into_iter().filter(|(_, node)| node.state != MemberState::Voter).collect();
        let admission = Admission { network, present: &begun, nodes: &joining, replaces: None };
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
        identified(self.run())
    }
}

impl fmt::Debug for Create<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Create").field("named", &self.named).finish_non_exhaustive()
    }
}

/// The nodes to create a cluster from, and the cluster's configuration if it is already partly created.
struct Plan {
    nodes: Vec<(Address, Identity)>,
    begun: Option<Configuration>,
}

/// How often the endpoints are asked before their cluster counts as having lost its only voter.
const LOOKS: u32 = 6;

/// Asks every endpoint, and decides how to create a cluster from them.
async fn plan(network: &Arc<Network>, named: Option<&ClusterId>, deadline: &mut Deadline) -> Result<Plan, Error> {
    // Another host may be creating the cluster: its first node becomes a member a moment before it votes.
    for _ in 1..LOOKS {
        let plan = look(network, named, deadline).await;
        let lacks_voter = matches!(&plan, Err(error) if error.known_reason() == Some(Reason::NoVoter));
        if !lacks_voter || !deadline.pause().await {
            return plan;
        }
    }
    look(network, named, deadline).await
}

async fn look(network: &Arc<Network>, named: Option<&ClusterId>, deadline: &Deadline) -> Result<Plan, Error> {
    let mut nodes = identify_all(network, network.directory().endpoints(), deadline).await?;
    put_in_order(&mut nodes);
    let begun = match decide(&nodes, named)? {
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
    Ok(Plan { nodes, begun })
}

/// Makes the first node the only voter of a new cluster that waits for all of the nodes. Does nothing if it already is.
async fn found(
    network: &Arc<Network>,
    id: &ClusterId,
    nodes: &[(Address, Identity)],
    deadline: &Deadline,
) -> Result<Configuration, Error> {
    let (founder, identity) = &nodes[0];
    let request = BootstrapRequest {
        cluster_id: id.to_string(),
        initial_members: nodes.len() as u32,
        instance_id: identity.instance.clone(),
        // The latest version that all nodes support. It can be raised later.
        version: nodes.iter().map(|(_, node)| node.latest_cluster_version).min().unwrap_or_default(),
    };
    let ask = |channel| {
        let request = request.clone();
        async move { cluster(channel).bootstrap(request).await }
    };
    let call = Call::changes("bootstrapping the first node");
    RetryingCall::at(network, founder.clone(), call, deadline.left()).answer(ask).await?;
    membership::ask(network, founder, deadline).await
}

/// Checks that a partly created cluster is the requested one: it must have this id and size and, if it was already
/// completed, exactly these nodes, so that a node that lost its disk is not added by accident. Pure.
fn check_begun(begun: &Configuration, id: &ClusterId, nodes: &[(Address, Identity)]) -> Result<(), Error> {
    if begun.cluster != *id {
        return Err(Error::inconsistent("the first node's cluster", format!("it is {}", begun.cluster)));
    }
    if begun.initial_members as usize != nodes.len() {
        let problem = format!("cluster {id} was created with {} endpoints, not {}", begun.initial_members, nodes.len());
        return Err(Error::precondition(Reason::AlreadyInitialised, problem));
    }
    let stranger = nodes.iter().find(|(_, identity)| begun.of_instance(&identity.instance).is_none());
    match stranger {
        Some((node, identity)) if begun.formed => {
            let problem = match begun.lost_at(node, identity).first() {
                Some(lost) => takes_a_place(node, *lost),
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
fn put_in_order(nodes: &mut [(Address, Identity)]) {
    nodes.sort_by(|(_, one), (_, other)| one.instance.cmp(&other.instance));
}

/// Decides how to create a cluster, from the identity of every endpoint and the requested cluster id, if there is one.
fn decide(nodes: &[(Address, Identity)], named: Option<&ClusterId>) -> Result<Creation, Error> {
    if !matches!(nodes.len(), 1 | 3 | 5) {
        let found = nodes.len();
        return Err(Error::InvalidArgument(format!("a cluster is created from 1, 3 or 5 endpoints, not {found}")));
    }
    for (place, (node, identity)) in nodes.iter().enumerate() {
        if let Some((twin, _)) = nodes[..place].iter().find(|(_, other)| other.instance == identity.instance) {
            return Err(Error::InvalidArgument(format!("{twin} and {node} are the same node")));
        }
    }
    for (node, identity) in nodes {
        let state = identity.state;
        match (&identity.cluster, named) {
            (None, _) if state == MemberState::Uninitialised => {}
            (Some(cluster), Some(named)) if cluster == named && state != MemberState::Removed => {}
            (cluster, _) => {
                let use_of = match cluster {
                    Some(id) if state == MemberState::Removed => format!("was removed from cluster {id}"),
                    Some(id) => format!("already belongs to cluster {id}"),
                    None => format!("is {state}"),
                };
                let problem = format!("{node} {use_of}, so it cannot be used for a new cluster");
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
/// Several clusters can have the same name: if several hosts created a cluster at the same time, each with its own
/// address first, Silhouette 0.1 created one cluster per host. They are distinguished by the nodes that they gave
/// member ids to.
fn resume(nodes: &[(Address, Identity)], views: &[(Address, Configuration)]) -> Result<Configuration, Error> {
    // Only a cluster that was formed can have rounds.
    let order = |(place, (_, view)): &(usize, &(Address, Configuration))| (view.formed, view.index, Reverse(*place));
    let Some((_, (_, kept))) = views.iter().enumerate().max_by_key(order) else {
        return Err(Error::inconsistent("the cluster", "it has no voters"));
    };
    let strangers: Vec<_> = nodes.iter().filter(|(_, node)| node.cluster.is_some() && !kept.knows(node)).collect();
    if strangers.is_empty() {
        return Ok(kept.clone());
    }
    let id = &kept.cluster;
    let is_unformed = |node: &Address| views.iter().any(|(voter, view)| voter == node && !view.formed);
    let hold_nothing = strangers.iter().all(|(node, of)| of.state == MemberState::Joining || is_unformed(node));
    let strangers = addresses(strangers);
    let problem = if hold_nothing {
        format!(
            "there are several clusters called {id}, probably created by several hosts at the same time; to merge \
             them, stop {strangers}, which hold no round, empty their data directories, start them again, and repeat \
             the command"
        )
    } else {
        format!(
            "there is another cluster called {id}, of {strangers}, which may hold rounds; pass endpoints of only one \
             of them; to merge them, stop {strangers}, empty their data directories, start them again, and add them"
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
            latest_cluster_version: 2,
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
    fn blank_nodes_form_a_new_cluster() {
        let id = "c1".parse().expect("an id");
        assert_eq!(decide(&[uninitialised(1)], None).expect("allowed"), Creation::FromScratch);
        assert_eq!(
            decide(&[uninitialised(1), uninitialised(2), uninitialised(3)], Some(&id)).expect("allowed"),
            Creation::FromScratch
        );
    }

    #[test]
    fn a_member_among_them_stops_everything_unless_its_cluster_is_named() {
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
    fn a_cluster_that_lost_its_voter_is_not_founded_a_second_time() {
        let id = "c1".parse().expect("an id");
        let nodes =
            [uninitialised(1), node(2, MemberState::Joining, Some("c1")), node(3, MemberState::Joining, Some("c1"))];
        assert_eq!(reason(decide(&nodes, Some(&id))), Reason::NoVoter);
    }

    #[test]
    fn the_node_with_the_least_instance_id_founds_in_whatever_order_nodes_are_named() {
        for named in [[1, 2, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]] {
            let mut nodes = named.map(uninitialised);
            put_in_order(&mut nodes);
            assert_eq!(nodes.map(|(node, _)| node.to_string()), ["node-1:1", "node-2:1", "node-3:1"]);
        }
    }

    /// What a node that founded a cluster says of it: itself, and these that were given the numbers from 2.
    fn founded_by(founder: u8, joined: &[u8], formed: bool) -> (Address, Configuration) {
        let states = vec![MemberState::Joining; joined.len() + 1];
        let mut reported = Configuration { formed, ..configuration(&states) };
        for (member, number) in reported.members.iter_mut().zip([&[founder], joined].concat()) {
            member.instance = format!("{number:032x}");
        }
        (format!("node-{founder}:1").parse().expect("an address"), reported)
    }

    fn member(number: u8, id: u64, state: MemberState) -> (Address, Identity) {
        let (address, identity) = node(number, state, Some("c1"));
        (address, Identity { member: crate::MemberId::new(id), ..identity })
    }

    #[test]
    fn several_clusters_of_one_name_are_reported_with_the_way_out() {
        use MemberState::{Joining, Voter};
        let one = [member(1, 1, Voter), member(2, 2, Joining), uninitialised(3)];
        assert_eq!(resume(&one, &[founded_by(1, &[2], false)]).expect("one cluster").members.len(), 2);

        // 1 and 2 have founded one each, and 2 has a number in the other's, too. 3 has joined the second.
        let split = [member(1, 1, Voter), member(2, 1, Voter), member(3, 2, Joining)];
        let reported = [founded_by(1, &[2], false), founded_by(2, &[3], false)];
        let problem = resume(&split, &reported).expect_err("two clusters").to_string();
        assert!(problem.contains("stop node-2:1, node-3:1, which hold no round"), "{problem}");

        // The cluster that was formed is kept, as it may hold rounds.
        let reported = [founded_by(1, &[], false), founded_by(2, &[3], true)];
        let problem = resume(&split, &reported).expect_err("two clusters").to_string();
        assert!(problem.contains("stop node-1:1, which hold no round"), "{problem}");
        let reported = [founded_by(1, &[], true), founded_by(2, &[3], true)];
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
