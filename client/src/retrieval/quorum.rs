//! Sends the same request to several nodes, until a majority has given the same answer.

use std::{future::Future, sync::Arc};

use futures_util::{StreamExt as _, TryFutureExt as _, stream::FuturesUnordered};
use silhouette_proto::{
    MIRROR_HEADER,
    v1::{ListMembersRequest, MemberState},
};
use tonic::{Response, Status};

use crate::{
    Agreement, Error, Reason,
    network::{Address, Call, Connection, Network, RetryingCall, Route, cluster},
};

const TOO_FEW_NODES: &str = "fewer than three endpoints are nodes, so one node and a mirror that copies from it can make a \
                             majority; name all nodes as endpoints";

/// What voters are asked.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Question {
    pub(crate) call: Call,
    /// For errors, as in "the answer".
    pub(crate) object: &'static str,
    pub(crate) turnout: Turnout,
}

/// How many voters are asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Turnout {
    /// All at once, so that a slow one delays nothing. For cheap requests.
    All,
    /// A majority, and one more for each that fails or disagrees.
    Fewest,
}

/// The nodes whose majority decides.
#[derive(Debug)]
pub(crate) struct Quorum {
    voters: Vec<Address>,
}

impl Quorum {
    /// The endpoints that the user passed, so that no node can choose who is asked, or, if these are too few, the
    /// voters that one node lists.
    pub(crate) async fn of(network: &Arc<Network>, route: Route) -> Result<Self, Error> {
        let endpoints = network.directory().endpoints();
        if endpoints.len() >= Agreement::ENOUGH_ENDPOINTS {
            return Ok(Self { voters: endpoints });
        }
        if endpoints.iter().all(Address::is_url) {
            let problem = "a URL counts as one server, so a majority needs three or more endpoints";
            return Err(Error::InvalidArgument(problem.to_owned()));
        }
        network.warnings.add(
            "with fewer than three endpoints, one node says who votes, so it can fake a majority; \
             name all nodes as endpoints",
        );
        let listing = Call::reads("listing the members").on(route);
        let response = network
            .call(listing, |connection| async move { cluster(connection).list_members(ListMembersRequest {}).await })
            .await?;
        let members = response.configuration.map_or_default(|configuration| configuration.members);
        let voters = members.iter().filter(|member| member.state() == MemberState::Voter);
        let voters = voters.map(|voter| voter.addresses.clone().unwrap_or_default().client.parse());
        Ok(Self { voters: voters.collect::<Result<_, _>>()? })
    }

    /// The smallest number of voters that decides.
    pub(super) const fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// Returns what a majority answers to the request that `send` makes. `read` turns a response into a vote. A voter
    /// that fails is asked again until the call's timeout, while others are asked in its place.
    pub(crate) async fn decide<R, V, A>(
        &self,
        network: &Arc<Network>,
        question: Question,
        send: impl Fn(Connection) -> A + Send + Sync,
        read: impl Fn(R) -> Result<V, Error> + Send,
    ) -> Result<V, Error>
    where
        V: Clone + PartialEq,
        A: Future<Output = Result<Response<R>, Status>> + Send,
    {
        network.readmit_if_due();
        let send = &|connection| send(connection).map_ok(with_origin);
        let attempt = |voter: Address, mut call: RetryingCall, is_first: bool| async move {
            let outcome = call.try_once(send).await;
            (voter, call, is_first, outcome)
        };
        let mut unasked = self.in_turn(network, question.call).into_iter();
        let mut attempts = FuturesUnordered::new();
        // Only these are counted on: a voter that has failed once may be down.
        let mut first_attempts = 0;
        let mut ballot = Ballot::new(self.voters.len());
        let (mut last_error, mut mirrors) = (None, 0);
        // Mirrors may all have copied from the same node.
        let mut read = move |(message, is_mirror): (R, bool)| {
            mirrors += usize::from(is_mirror);
            if is_mirror && self.voters.len() - mirrors < Agreement::ENOUGH_ENDPOINTS {
                network.warnings.add(TOO_FEW_NODES);
            }
            if is_mirror && mirrors > 1 {
                let problem = "all mirrors count as one source, so a majority needs nodes among the endpoints";
                return Err(Error::precondition(Reason::Mirror, problem.to_owned()));
            }
            read(message)
        };
        loop {
            while (question.turnout == Turnout::All || ballot.most_votes() + first_attempts < self.majority())
                && let Some(voter) = unasked.next()
            {
                let call = RetryingCall::at(network, voter.clone(), question.call, network.settings().timeout);
                attempts.push(attempt(voter, call, true));
                first_attempts += 1;
            }
            let Some((voter, call, is_first, outcome)) = attempts.next().await else { break };
            first_attempts -= usize::from(is_first);
            match outcome.and_then(|response| response.map(&mut read).transpose()) {
                Ok(Some(vote)) => ballot.hear(&voter, Some(vote)),
                Ok(None) => attempts.push(attempt(voter, call, false)),
                // A single refusal decides nothing, just like a single vote.
                Err(error) => {
                    ballot.hear(&voter, None);
                    last_error = Some(error);
                }
            }
            match ballot.winner() {
                Ok(Some(winner)) => {
                    for address in ballot.against(winner) {
                        tracing::warn!(%address, call = question.call.what, "a node contradicts the majority");
                    }
                    return Ok(winner.clone());
                }
                Ok(None) => {}
                Err(NoMajority) => break,
            }
        }
        Err(last_error.unwrap_or_else(|| Error::inconsistent(question.object, "no majority agrees on it")))
    }

    /// The voters in the order of other calls: they take turns, and those that have failed recently come last.
    fn in_turn(&self, network: &Network, call: Call) -> Vec<Address> {
        let order = network.candidates(call);
        let mut voters = self.voters.clone();
        voters.sort_by_key(|voter| order.iter().position(|node| node == voter).unwrap_or(order.len()));
        voters
    }
}

/// Adds to a response whether it comes from a mirror.
fn with_origin<R>(response: Response<R>) -> Response<(R, bool)> {
    let is_mirror = response.metadata().contains_key(MIRROR_HEADER);
    response.map(|message| (message, is_mirror))
}

/// The voters' answers so far. Pure.
struct Ballot<V> {
    voters: usize,
    /// `None`: the voter refused, or cannot be reached.
    heard: Vec<(Address, Option<V>)>,
}

/// No answer can reach a majority any more.
#[derive(Debug)]
struct NoMajority;

impl<V: PartialEq> Ballot<V> {
    const fn new(voters: usize) -> Self {
        Self { voters, heard: Vec::new() }
    }

    fn hear(&mut self, voter: &Address, vote: Option<V>) {
        if self.heard.iter().all(|(heard, _)| heard != voter) {
            self.heard.push((voter.clone(), vote));
        }
    }

    /// The most frequent answer, and its number of votes.
    fn leading(&self) -> Option<(&V, usize)> {
        let votes = || self.heard.iter().filter_map(|(_, vote)| vote.as_ref());
        votes().map(|vote| (vote, votes().filter(|other| *other == vote).count())).max_by_key(|(_, count)| *count)
    }

    fn most_votes(&self) -> usize {
        self.leading().map_or(0, |(_, count)| count)
    }

    /// The answer that a majority of voters gave, or `None` while it is undecided.
    fn winner(&self) -> Result<Option<&V>, NoMajority> {
        match self.leading() {
            Some((vote, count)) if count > self.voters / 2 => Ok(Some(vote)),
            _ if self.most_votes() + (self.voters - self.heard.len()) > self.voters / 2 => Ok(None),
            _ => Err(NoMajority),
        }
    }

    /// The voters that gave another answer.
    fn against(&self, winner: &V) -> impl Iterator<Item = &Address> {
        let others = self.heard.iter().filter(move |(_, vote)| vote.as_ref().is_some_and(|vote| vote != winner));
        others.map(|(voter, _)| voter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ballot(voters: usize, votes: &[Option<u8>]) -> Result<Option<u8>, NoMajority> {
        let mut ballot = Ballot::new(voters);
        for (node, vote) in votes.iter().enumerate() {
            ballot.hear(&format!("node-{node}:1").parse().expect("an address"), *vote);
        }
        ballot.winner().map(Option::<&u8>::copied)
    }

    #[test]
    fn the_majority_is_counted_among_all_voters() {
        assert_eq!(ballot(3, &[]).expect("open"), None);
        assert_eq!(ballot(3, &[Some(1)]).expect("open"), None);
        assert_eq!(ballot(3, &[Some(1), Some(1)]).expect("decided"), Some(1));
        assert_eq!(ballot(3, &[Some(2), Some(1)]).expect("open"), None);
        assert_eq!(ballot(3, &[Some(2), Some(1), Some(1)]).expect("decided"), Some(1));
        assert_eq!(ballot(1, &[Some(1)]).expect("decided"), Some(1));
    }

    #[test]
    fn a_ballot_fails_once_no_majority_is_possible() {
        assert!(ballot(3, &[Some(1), Some(2), Some(3)]).is_err());
        assert!(ballot(4, &[Some(1), Some(1), Some(2), Some(2)]).is_err());
        assert!(ballot(5, &[Some(1), Some(2), Some(3)]).expect("open").is_none());
        assert!(ballot(5, &[Some(1), Some(2), Some(3), Some(4)]).is_err());
        assert!(ballot(0, &[]).is_err());
    }

    #[test]
    fn a_refusal_counts_as_an_abstention() {
        assert_eq!(ballot(3, &[None]).expect("open"), None);
        assert_eq!(ballot(3, &[None, Some(1), Some(1)]).expect("decided"), Some(1));
        assert!(ballot(3, &[None, None]).is_err());
        assert!(ballot(3, &[None, Some(1), Some(2)]).is_err());
    }

    #[test]
    fn a_node_votes_once() {
        let mut ballot = Ballot::new(3);
        let node = "node:1".parse().expect("an address");
        ballot.hear(&node, Some(1));
        ballot.hear(&node, Some(1));
        assert_eq!(ballot.winner().expect("open"), None);
    }
}
