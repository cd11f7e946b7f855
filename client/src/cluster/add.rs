//! Adds voters to a cluster.

use std::{
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    sync::Arc,
};

use super::{
    ClusterStep, Configuration, Deadline, Identity, MemberState, identify_all, membership,
    membership::{Admission, Observe, removed},
};
use crate::{Address, Error, MemberId, Reason, network::Network, request::with_request_id};

/// Adds nodes as voters; made by [`Cluster::add`](super::Cluster::add), started by `.await`.
#[must_use = "it adds nodes when it is awaited"]
pub struct Add<'a> {
    network: Arc<Network>,
    nodes: Vec<Address>,
    replaces: Option<MemberId>,
    observe: Observe<'a>,
}

impl<'a> Add<'a> {
    pub(super) fn new(network: Arc<Network>, nodes: Vec<Address>) -> Self {
        Self { network, nodes, replaces: None, observe: Box::new(|_| ()) }
    }

    /// Replaces this member with the new node, which must be the only one. The member is removed in the same change
    /// that makes the new node a voter. The member's node need not be running.
    pub fn replaces(mut self, member: MemberId) -> Self {
        self.replaces = Some(member);
        self
    }

    /// Sets a callback that gets each step.
    pub fn on_step(mut self, observe: impl FnMut(&ClusterStep) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }

    /// Only runs the checks that come before any change, and returns the current configuration. Adding the nodes would
    /// fail with the same error. The cluster itself may still refuse the change for other reasons.
    pub async fn check(self) -> Result<Configuration, Error> {
        let deadline = &mut Deadline::new(&self.network);
        decide(&self.network, self.nodes, self.replaces, deadline).await.map(|(configuration, _)| configuration)
    }

    async fn run(mut self) -> Result<Configuration, Error> {
        let network = &self.network;
        let mut deadline = Deadline::new(network);
        let (configuration, nodes) = decide(network, self.nodes, self.replaces, &mut deadline).await?;
        let admission = Admission { network, current: &configuration, nodes: &nodes, replaces: self.replaces };
        admission.run(&mut deadline, &mut self.observe).await
    }
}

impl<'a> IntoFuture for Add<'a> {
    type Output = Result<Configuration, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run())
    }
}

impl fmt::Debug for Add<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Add").field("nodes", &self.nodes).field("replaces", &self.replaces).finish_non_exhaustive()
    }
}

/// Asks every node and the cluster, and checks whether the nodes can be added.
async fn decide(
    network: &Arc<Network>,
    nodes: Vec<Address>,
    replaces: Option<MemberId>,
    deadline: &mut Deadline,
) -> Result<(Configuration, Vec<(Address, Identity)>), Error> {
    let nodes = identify_all(network, nodes, deadline).await?;
    let configuration = membership::ask_all(network, deadline).await?;
    check(&configuration, &nodes, replaces)?;
    Ok((configuration, nodes))
}

/// Checks whether the nodes can be added, as far as this is known before anything is changed. Pure.
fn check(current: &Configuration, nodes: &[(Address, Identity)], replaces: Option<MemberId>) -> Result<(), Error> {
    if nodes.is_empty() {
        return Err(Error::InvalidArgument("no nodes to add were given".to_owned()));
    }
    for (index, (node, identity)) in nodes.iter().enumerate() {
        if let Some((duplicate, _)) = nodes[..index].iter().find(|(_, other)| other.instance == identity.instance) {
            return Err(Error::InvalidArgument(format!("{duplicate} and {node} are the same node")));
        }
        if identity.state == MemberState::Removed {
            return Err(removed(node));
        }
        if let Some(cluster) = identity.cluster.as_ref().filter(|cluster| **cluster != current.cluster) {
            let problem = format!("{node} belongs to cluster {cluster}, not to {}", current.cluster);
            return Err(Error::precondition(Reason::AlreadyInitialised, problem));
        }
        // A node that was down when it was removed still believes that it is a member. The leader knows better.
        let replicates = matches!(identity.state, MemberState::Learner | MemberState::Voter);
        if replicates && current.leader.is_some() && current.of_instance(&identity.instance).is_none() {
            if identity.member.is_some_and(|member| current.member(member).is_some()) {
                let problem = format!("{node} belongs to another cluster that is also called {}", current.cluster);
                return Err(Error::precondition(Reason::AlreadyInitialised, problem));
            }
            return Err(removed(node));
        }
        if identity.latest_cluster_version < current.version {
            let problem = format!(
                "{node} runs silhouette {}, which does not support cluster version {}; install a newer release on it",
                identity.version, current.version
            );
            return Err(Error::precondition(Reason::VersionUnsupported, problem));
        }
    }
    if let Some(replaced) = replaces {
        check_replaced(current, nodes, replaced)?;
    }
    let votes = |instance: &str| current.voters().any(|voter| voter.instance == instance);
    for (node, identity) in nodes.iter().filter(|(_, identity)| !votes(&identity.instance)) {
        let lost = current.lost_at(node, identity);
        if let Some(first) = lost.first().filter(|_| !replaces.is_some_and(|replaced| lost.contains(&replaced))) {
            return Err(Error::precondition(Reason::ChangeUnsafe, advice_to_replace(node, *first)));
        }
    }
    let staying = current.voters().filter(|voter| Some(voter.id) != replaces).count();
    let joining = nodes.iter().filter(|(_, identity)| !votes(&identity.instance)).count();
    if joining > 0 && staying + joining == 2 {
        let problem = "this would make two voters, which are less reliable than one; add two nodes together";
        return Err(Error::precondition(Reason::ChangeUnsafe, problem.to_owned()));
    }
    Ok(())
}

/// The advice for a node that answers at a lost voter's address. If it were added instead of replacing that voter, the
/// majority could grow, but the cluster would not tolerate more failures.
pub(super) fn advice_to_replace(node: &Address, lost: MemberId) -> String {
    format!(
        "{node} has the address of member {lost}, but not its disk; if a majority of the disks is lost, see cluster \
         recover --help; if only that disk is lost, replace the member with this node: \
         silhouettectl cluster add {node} --replaces {lost}"
    )
}

/// Checks that the replaced member exists, or that the node has already replaced it.
fn check_replaced(current: &Configuration, nodes: &[(Address, Identity)], replaced: MemberId) -> Result<(), Error> {
    let [(node, identity)] = nodes else {
        return Err(Error::InvalidArgument("a member can only be replaced by a single node".to_owned()));
    };
    if identity.member == Some(replaced) {
        return Err(Error::InvalidArgument(format!("{node} is member {replaced} itself")));
    }
    let has_replaced = current.of_instance(&identity.instance).is_some_and(|member| member.replaces == Some(replaced));
    if !has_replaced && current.member(replaced).is_none() {
        let problem = format!("cluster {} has no member {replaced} to replace", current.cluster);
        return Err(Error::precondition(Reason::MemberNotFound, problem));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use MemberState::{Learner, Uninitialised, Voter};

    use super::*;
    use crate::cluster::{
        Addresses,
        configuration::tests::{configuration, id},
    };

    fn node(number: u64, state: MemberState, cluster: Option<&str>) -> (Address, Identity) {
        let identity = Identity {
            instance: format!("{number:032x}"),
            state,
            cluster: cluster.map(|id| id.parse().expect("an id")),
            member: cluster.and(MemberId::new(number)),
            name: format!("node-{number}"),
            addresses: Addresses::default(),
            version: String::new(),
            latest_cluster_version: 2,
        };
        (format!("node-{number}:1").parse().expect("an address"), identity)
    }

    fn reason(outcome: Result<(), Error>) -> Reason {
        outcome.expect_err("refused").known_reason().expect("a known reason")
    }

    #[test]
    fn two_voters_never_result() {
        let one = configuration(&[Voter]);
        let (second, third) = (node(2, Uninitialised, None), node(3, Uninitialised, None));
        assert_eq!(reason(check(&one, std::slice::from_ref(&second), None)), Reason::ChangeUnsafe);
        check(&one, &[second, third.clone()], None).expect("three voters");
        check(&one, &[third], Some(id(1))).expect("one voter");
    }

    #[test]
    fn a_node_at_the_address_of_a_lost_voter_is_asked_to_replace_it() {
        let mut three = configuration(&[Voter; 3]);
        three.members[1].addresses = Addresses { client: "node-9:1".to_owned(), ..Addresses::default() };
        let fresh = || [node(9, Uninitialised, None)];
        let refused = check(&three, &fresh(), None).expect_err("a fourth voter, of which one is dead");
        assert!(refused.to_string().ends_with("cluster add node-9:1 --replaces 2"), "{refused}");
        assert!(refused.to_string().contains("cluster recover"), "replacing needs a majority: {refused}");
        check(&three, &fresh(), Some(id(2))).expect("it replaces the lost voter");
        assert_eq!(
            reason(check(&three, &fresh(), Some(id(3)))),
            Reason::ChangeUnsafe,
            "it cannot replace another member"
        );
        // Likewise where clients reach it by another name than members do.
        three.members[1].addresses = Addresses { peer: "node-9:2".to_owned(), ..Addresses::default() };
        let mut named = fresh();
        named[0].1.addresses.peer = "node-9:2".to_owned();
        assert_eq!(reason(check(&three, &named, None)), Reason::ChangeUnsafe);
        check(&three, &fresh(), None).expect("it is somewhere else");
        // If it already votes, there is nothing to do; `cluster status` reports the lost member.
        three.members.push(configuration(&[Voter; 4]).members.remove(3));
        three.members[3].instance.clone_from(&named[0].1.instance);
        named[0].1.state = Voter;
        check(&three, &named, None).expect("repeated");
    }

    #[test]
    fn a_node_of_another_cluster_or_a_removed_one_is_not_added() {
        let three = configuration(&[Voter; 3]);
        assert_eq!(reason(check(&three, &[node(9, Voter, Some("c2"))], None)), Reason::AlreadyInitialised);
        assert_eq!(reason(check(&three, &[node(9, MemberState::Removed, Some("c1"))], None)), Reason::Removed);
        let unaware = check(&three, &[node(9, Voter, Some("c1"))], None).expect_err("it was removed").to_string();
        assert!(unaware.contains("empty its data directory"), "{unaware}");
        let mut namesake = node(9, Voter, Some("c1"));
        namesake.1.member = Some(id(2));
        assert_eq!(
            reason(check(&three, &[namesake], None)),
            Reason::AlreadyInitialised,
            "it must not be told to empty its disk"
        );
        assert_eq!(reason(check(&three, &[], None)), Reason::InvalidArgument);
        let twice = [node(9, Uninitialised, None), node(9, Uninitialised, None)];
        assert_eq!(reason(check(&three, &twice, None)), Reason::InvalidArgument);
    }

    #[test]
    fn a_node_that_supports_only_earlier_versions_is_not_added() {
        let current = Configuration { version: 3, ..configuration(&[Voter; 3]) };
        assert_eq!(reason(check(&current, &[node(9, Uninitialised, None)], Some(id(2)))), Reason::VersionUnsupported);
    }

    #[test]
    fn only_a_member_can_be_replaced_and_only_by_one_other_node() {
        let three = configuration(&[Voter; 3]);
        let fresh = node(9, Uninitialised, None);
        check(&three, std::slice::from_ref(&fresh), Some(id(2))).expect("allowed");
        assert_eq!(reason(check(&three, std::slice::from_ref(&fresh), Some(id(7)))), Reason::MemberNotFound);
        assert_eq!(reason(check(&three, &[fresh, node(8, Uninitialised, None)], Some(id(2)))), Reason::InvalidArgument);
        assert_eq!(reason(check(&three, &[node(2, Voter, Some("c1"))], Some(id(2)))), Reason::InvalidArgument);
    }

    #[test]
    fn a_replacement_that_was_begun_or_done_may_be_repeated() {
        let mut done = configuration(&[Voter, Voter, Voter, Voter]);
        done.members[3].replaces = Some(id(2));
        done.members.remove(1);
        check(&done, &[node(4, Voter, Some("c1"))], Some(id(2))).expect("repeated");
        let begun = configuration(&[Voter, Voter, Voter, Learner]);
        check(&begun, &[node(4, Learner, Some("c1"))], Some(id(2))).expect("resumed");
    }
}
