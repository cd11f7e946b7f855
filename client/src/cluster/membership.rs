//! Turns uninitialised nodes into voters: they get member ids, become learners, catch up, and are promoted together.

use std::sync::Arc;

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use silhouette_proto::v1::{
    AllocateMemberRequest, ChangeMembersRequest, JoinRequest, ListMembersRequest, MemberAction, MemberChange,
};
use tokio::time::Instant;

use super::{ClusterStep, Configuration, Deadline, Identity, MemberState, identify};
use crate::{
    Address, Error, MemberId, Reason, Refusal,
    network::{Call, Network, RetryingCall, cluster},
};

/// Callback for each step.
pub(super) type Observe<'a> = Box<dyn FnMut(&ClusterStep) + Send + 'a>;

/// Nodes that are being added to a cluster.
pub(super) struct Admission<'a> {
    pub(super) network: &'a Arc<Network>,
    /// The cluster's last known configuration.
    pub(super) current: &'a Configuration,
    pub(super) nodes: &'a [(Address, Identity)],
    /// The member to remove in the change that makes the nodes voters.
    pub(super) replaces: Option<MemberId>,
}

impl Admission<'_> {
    /// Carries out all steps that are not done yet. Returns the configuration in which all nodes vote.
    pub(super) async fn run(
        &self,
        deadline: &mut Deadline,
        observe: &mut (dyn FnMut(&ClusterStep) + Send),
    ) -> Result<Configuration, Error> {
        let mut members = Vec::new();
        for (node, identity) in self.nodes {
            members.push(self.enrol(node, identity, deadline, observe).await?);
        }
        let learning = |configuration: &Configuration| add_learners(configuration, &members);
        apply_change(self.network, deadline, "adding learners", learning, observe).await?;
        if self.nodes.iter().any(|(_, node)| !matches!(node.state, MemberState::Learner | MemberState::Voter)) {
            observe(&ClusterStep::Learning(members.clone()));
        }
        let replaces = self.replaces;
        let voting = |configuration: &Configuration| promote(configuration, &members, replaces);
        let configuration = apply_change(self.network, deadline, "promoting learners", voting, observe).await?;
        self.await_votes(deadline).await?;
        if self.nodes.iter().any(|(_, node)| node.state != MemberState::Voter) {
            observe(&ClusterStep::Voting(members));
        }
        Ok(configuration)
    }

    /// Allocates a member id for a node and sends it to the node; both can be repeated. For a node that already has its
    /// id, this updates its addresses, because it may not have been reachable at the known ones.
    async fn enrol(
        &self,
        node: &Address,
        identity: &Identity,
        deadline: &Deadline,
        observe: &mut (dyn FnMut(&ClusterStep) + Send),
    ) -> Result<MemberId, Error> {
        if let (MemberState::Voter, Some(member)) = (identity.state, identity.member)
            && self.current.knows(identity)
        {
            return Ok(member);
        }
        let cluster_id = self.current.cluster.to_string();
        let allocation = AllocateMemberRequest {
            cluster_id: cluster_id.clone(),
            instance_id: identity.instance.clone(),
            name: identity.name.clone(),
            addresses: Some(identity.addresses.to_wire()),
            replaces: self.replaces.map_or(0, MemberId::get),
        };
        let ask = |connection| {
            let request = allocation.clone();
            async move { cluster(connection).allocate_member(request).await }
        };
        let call = Call::changes("allocating a member id");
        let allocated = RetryingCall::anywhere(self.network, call, deadline.left()).answer(ask).await;
        let was_removed = |error: &Error| match error {
            // The endpoint that answered may itself have been removed, and would give the same reason.
            Error::Refused(refusal) => {
                refusal.is(Reason::Removed)
                    && refusal.metadata("memberId") == identity.member.map(|id| id.to_string()).as_deref()
            }
            _ => false,
        };
        let member_id = allocated.map_err(|error| if was_removed(&error) { removed(node) } else { error })?.member_id;
        let member =
            MemberId::new(member_id).ok_or_else(|| Error::inconsistent("the answer", "it allocates member id 0"))?;
        if matches!(identity.state, MemberState::Learner | MemberState::Voter) {
            return Ok(member);
        }
        let joining = JoinRequest { cluster_id, instance_id: identity.instance.clone(), member_id };
        let ask = |connection| {
            let request = joining.clone();
            async move { cluster(connection).join(request).await }
        };
        let call = Call::changes("joining the node");
        RetryingCall::at(self.network, node.clone(), call, deadline.left()).answer(ask).await?;
        observe(&ClusterStep::Joined { node: node.clone(), member });
        Ok(member)
    }

    /// Waits until every node knows that it is a voter.
    async fn await_votes(&self, deadline: &mut Deadline) -> Result<(), Error> {
        for (node, _) in self.nodes {
            while identify(self.network, node, deadline).await?.state != MemberState::Voter {
                if !deadline.pause().await {
                    return Err(Error::timed_out("waiting for the new voter", deadline.whole()));
                }
            }
        }
        Ok(())
    }
}

/// The error for a node that was removed from its cluster, whether or not the node knows it.
pub(super) fn removed(node: &Address) -> Error {
    let what =
        "was removed from its cluster; stop it, empty its data directory, start it again, and repeat the command";
    Error::precondition(Reason::Removed, format!("{node} {what}"))
}

/// Makes members that only have an id learners. The configuration may not contain them yet, if it comes from a node
/// that has not heard of the new ids. Pure.
fn add_learners(configuration: &Configuration, members: &[MemberId]) -> Parts {
    let replicates =
        |member: &MemberId| matches!(state(configuration, *member), Some(MemberState::Learner | MemberState::Voter));
    members.iter().filter(|member| !replicates(member)).map(|member| (*member, MemberAction::AddLearner)).collect()
}

/// Promotes learners to voters and removes the replaced member in the same change. Pure.
fn promote(configuration: &Configuration, members: &[MemberId], replaces: Option<MemberId>) -> Parts {
    let votes = |member: &&MemberId| state(configuration, **member) == Some(MemberState::Voter);
    let promoted = members.iter().filter(|member| !votes(member)).map(|member| (*member, MemberAction::Promote));
    let replaced = replaces.filter(|replaced| configuration.member(*replaced).is_some());
    promoted.chain(replaced.map(|replaced| (replaced, MemberAction::Remove))).collect()
}

fn state(configuration: &Configuration, member: MemberId) -> Option<MemberState> {
    configuration.member(member).map(|member| member.state)
}

/// Parts of one membership change.
pub(super) type Parts = Vec<(MemberId, MemberAction)>;

/// Carries out the change that `decide` derives from the current configuration, until there is nothing left to change
/// or the change is in effect. Returns the configuration after it.
pub(super) async fn apply_change(
    network: &Arc<Network>,
    deadline: &mut Deadline,
    what: &'static str,
    decide: impl Fn(&Configuration) -> Parts + Send,
    observe: &mut (dyn FnMut(&ClusterStep) + Send),
) -> Result<Configuration, Error> {
    let (mut reported, mut refusal) = (false, None);
    loop {
        let configuration = ask_all(network, deadline).await?;
        let parts = decide(&configuration);
        if parts.is_empty() && !configuration.joint {
            return Ok(configuration);
        }
        let asked = Instant::now();
        if !configuration.joint {
            let call = RetryingCall::anywhere(network, Call::changes(what), deadline.left()).after(refusal.take());
            match request(network, call, &configuration, &parts).await {
                Ok(changed) => return Ok(changed),
                Err(Error::Refused(last)) if is_temporary(&last) => refusal = Some(last),
                Err(error) => return Err(error),
            }
        }
        if !reported && refusal.as_ref().is_some_and(|refusal| refusal.is(Reason::NotCaughtUp)) {
            let promoted = parts.iter().filter(|(_, action)| *action == MemberAction::Promote);
            observe(&ClusterStep::CatchingUp(promoted.map(|(member, _)| *member).collect()));
            reported = true;
        }
        // The leader may take seconds to find that it cannot reach a member.
        if !deadline.pause_before(asked.elapsed().min(network.settings().attempt_timeout)).await {
            return Err(refusal.map_or(Error::timed_out(what, deadline.whole()), Error::Refused));
        }
    }
}

async fn request(
    network: &Arc<Network>,
    call: RetryingCall,
    current: &Configuration,
    parts: &Parts,
) -> Result<Configuration, Error> {
    let request = ChangeMembersRequest {
        cluster_id: current.cluster.to_string(),
        expected_conf_index: current.index.get(),
        changes: parts
            .iter()
            .map(|(member, action)| MemberChange { member_id: member.get(), action: (*action).into() })
            .collect(),
        // Administrators know what they replace, and a fenced member may still be in contact with its leader.
        replaced_silent_ms: 0,
    };
    let ask = |connection| {
        let request = request.clone();
        async move { cluster(connection).change_members(request).await }
    };
    let response = call.answer(ask).await?;
    if let Some(configuration) = &response.configuration {
        network.learn_members(configuration);
    }
    Configuration::from_response(response.configuration)
}

/// Whether waiting may help: a learner lags, another change came first or is not finished, or a node that has just
/// started cannot be reached yet.
fn is_temporary(refusal: &Refusal) -> bool {
    matches!(
        refusal.known_reason(),
        Some(Reason::NotCaughtUp | Reason::ConfigurationChanged | Reason::ChangeInFlight | Reason::MemberUnreachable)
    )
}

const LISTING: Call = Call::reads("listing the members");

/// Asks all nodes until the leader or all of them have answered. Returns the latest configuration: a node that
/// has just joined or is cut off has an old one, and a change based on that would be refused.
pub(super) async fn ask_all(network: &Arc<Network>, deadline: &mut Deadline) -> Result<Configuration, Error> {
    loop {
        match ask_each(network).await {
            (Some(latest), _) => return Ok(latest),
            (None, Some(error)) if !error.is_retryable() || !deadline.pause().await => return Err(error),
            (None, _) => {}
        }
    }
}

/// Asks each node once, until the leader or all of them have answered. Returns the latest configuration and the most
/// informative error.
pub(super) async fn ask_each(network: &Arc<Network>) -> (Option<Configuration>, Option<Error>) {
    let mut answers: FuturesUnordered<_> =
        network.directory().addresses().into_iter().map(|node| ask_once(network, node)).collect();
    let (mut latest, mut failure): (Option<Configuration>, Option<Error>) = (None, None);
    while let Some((node, answer)) = answers.next().await {
        match answer {
            Ok(configuration) if is_of_leader(&configuration, &node) => return (Some(configuration), failure),
            Ok(configuration) if latest.as_ref().is_none_or(|latest| is_later(&configuration, latest)) => {
                latest = Some(configuration);
            }
            Err(error) if failure.as_ref().is_none_or(|failure| rank(&error) >= rank(failure)) => {
                failure = Some(error);
            }
            Ok(_) | Err(_) => {}
        }
    }
    (latest, failure)
}

/// Asks one node until it answers.
pub(super) async fn ask(network: &Arc<Network>, node: &Address, deadline: &Deadline) -> Result<Configuration, Error> {
    let ask = |connection| async move { cluster(connection).list_members(ListMembersRequest {}).await };
    let response = RetryingCall::at(network, node.clone(), LISTING, deadline.left()).answer(ask).await?;
    Configuration::from_response(response.configuration)
}

/// Ranks errors: a refusal says more than a failed connection, and a member's answer more than that of a node without a
/// cluster.
fn rank(error: &Error) -> (bool, bool) {
    (matches!(error, Error::Refused(_)), error.is_retryable())
}

async fn ask_once(network: &Arc<Network>, node: Address) -> (Address, Result<Configuration, Error>) {
    let ask = |connection| async move { cluster(connection).list_members(ListMembersRequest {}).await };
    let answer = network.call_once(&node, LISTING, ask).await.and_then(|response| {
        if let Some(configuration) = &response.configuration {
            network.learn_members(configuration);
        }
        Configuration::from_response(response.configuration)
    });
    (node, answer)
}

/// Whether the node at `address` names itself as the leader. Pure.
fn is_of_leader(configuration: &Configuration, address: &Address) -> bool {
    let leader = configuration.leader.and_then(|leader| configuration.member(leader));
    leader.is_some_and(|leader| leader.addresses.client == address.as_str())
}

/// Whether a configuration comes after another. Pure.
fn is_later(configuration: &Configuration, other: &Configuration) -> bool {
    let age = |configuration: &Configuration| (configuration.index, configuration.leader.is_some(), configuration.term);
    age(configuration) > age(other)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{
        LogIndex, MemberState,
        configuration::tests::{configuration, id},
    };

    #[test]
    fn members_that_only_have_an_id_become_learners() {
        let current = configuration(&[MemberState::Voter, MemberState::Joining, MemberState::Learner]);
        let parts = add_learners(&current, &[id(1), id(2), id(3)]);
        assert_eq!(parts, [(id(2), MemberAction::AddLearner)]);
    }

    #[test]
    fn learners_are_promoted_while_the_voters_they_replace_are_removed() {
        use MemberState::{Learner, Voter};
        let current = configuration(&[Voter, Voter, Voter, Learner]);
        let parts = promote(&current, &[id(4)], Some(id(2)));
        assert_eq!(parts, [(id(4), MemberAction::Promote), (id(2), MemberAction::Remove)]);
        let growing = configuration(&[Voter, Learner, Learner]);
        let parts = promote(&growing, &[id(2), id(3)], None);
        assert_eq!(parts, [(id(2), MemberAction::Promote), (id(3), MemberAction::Promote)]);
    }

    #[test]
    fn completed_steps_are_not_requested_again() {
        let current = configuration(&[MemberState::Voter, MemberState::Voter]);
        assert!(add_learners(&current, &[id(1), id(2)]).is_empty());
        assert!(promote(&current, &[id(1), id(2)], Some(id(9))).is_empty());
    }

    #[test]
    fn a_member_missing_from_an_outdated_configuration_is_still_added() {
        let outdated = configuration(&[MemberState::Voter]);
        assert_eq!(add_learners(&outdated, &[id(2)]), [(id(2), MemberAction::AddLearner)]);
        assert_eq!(promote(&outdated, &[id(2)], None), [(id(2), MemberAction::Promote)]);
    }

    #[test]
    fn the_configuration_of_a_new_or_cut_off_node_counts_as_older() {
        let current = configuration(&[MemberState::Voter]);
        let joined = Configuration { index: LogIndex(0), leader: None, ..configuration(&[]) };
        assert!(is_later(&current, &joined) && !is_later(&joined, &current));
        let cut_off = Configuration { leader: None, ..current.clone() };
        assert!(is_later(&current, &cut_off) && !is_later(&cut_off, &current));
    }

    #[test]
    fn the_leader_is_known_by_its_address() {
        let mut current = configuration(&[MemberState::Voter; 2]);
        current.members[1].addresses.client = "b:1".to_owned();
        let address: Address = "b:1".parse().expect("an address");
        assert!(!is_of_leader(&current, &address));
        current.leader = Some(id(2));
        assert!(is_of_leader(&current, &address));
    }
}
