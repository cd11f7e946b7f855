//! Recovers a cluster from one surviving member, under a new id, and adds the empty nodes.
//!
//! A node cannot know what has become of the others, so the checks that prevent two clusters are here.

mod survivor;

use futures_util::future::join_all;
use silhouette_proto::v1::RecoverRequest;
use survivor::{Node, Survivor};

use super::{Cluster, ClusterStep, Configuration, Deadline, Identity, Member, identify, membership};
use crate::{
    Address, ClusterId, EncodingStatus, Error, MemberRound, Phase, Plaintext, Reason, Round,
    network::{Call, RetryingCall, cluster},
    request::with_request_id,
};

/// A recovery that has been checked, and not begun; made by [`Cluster::plan_recovery`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Recovery {
    /// The endpoint of the member whose data the new cluster gets.
    pub survivor: Address,
    /// Its identity, with the id of its present cluster.
    pub identity: Identity,
    /// Whether it is a copy of a member that runs elsewhere, or an earlier recovery has given it up. The running cluster is not touched.
    pub is_copy: bool,
    /// Whether it is already the only voter, as after an interrupted recovery. Then only the empty nodes have to be added.
    pub is_resumed: bool,
    /// The members that the new cluster will not have.
    pub given_up: Vec<Member>,
    /// The number of rounds that the survivor knows.
    pub rounds: usize,
    /// The ids of the Ready rounds among them that it neither holds nor can encode again.
    pub lost_rounds: Vec<String>,
    /// The empty nodes that will become voters.
    pub added: Vec<Address>,
    /// The empty nodes that are left out, since a cluster needs one, three or five voters.
    pub left_out: Vec<Address>,
    cluster: Cluster,
}

/// Asks every endpoint, and decides what to recover from.
pub(super) async fn plan(cluster: &Cluster, lost: &[String]) -> Result<Recovery, Error> {
    let ask = async |endpoint: Address| (endpoint.clone(), Node::ask(cluster, endpoint).await);
    let (mut nodes, mut silent) = (Vec::new(), Vec::new());
    for (endpoint, answer) in join_all(cluster.endpoints().into_iter().map(ask)).await {
        match answer {
            Ok(node) => nodes.push(node),
            Err(error) if error.is_retryable() => silent.push((endpoint, error)),
            Err(error) => return Err(error),
        }
    }
    let Survivor { node, is_resumed, given_up } = survivor::choose(&nodes, silent, lost)?;
    let (identity, is_copy) = (node.status.identity.clone(), node.is_copy());
    if !is_copy {
        check_gone(cluster, &given_up).await?;
    }
    let is_lost = |round: &&Round| {
        let is_held = |of: &MemberRound| Some(of.member) == identity.member && of.encoding == EncodingStatus::Encoded;
        let is_shredded = round.members.iter().any(|of| of.plaintext == Plaintext::Destroyed);
        round.phase == Phase::Ready && is_shredded && !round.members.iter().any(is_held)
    };
    let mut added: Vec<_> =
        nodes.iter().map(|other| other.endpoint.clone()).filter(|other| *other != node.endpoint).collect();
    let left_out = added.split_off(added.len().min(4) / 2 * 2);
    if is_resumed && added.is_empty() {
        return Err(survivor::needs_no_recovery(node));
    }
    Ok(Recovery {
        survivor: node.endpoint.clone(),
        lost_rounds: node.rounds.iter().filter(is_lost).map(|round| round.id.clone()).collect(),
        rounds: node.rounds.len(),
        cluster: cluster.clone(),
        identity,
        is_copy,
        is_resumed,
        given_up,
        added,
        left_out,
    })
}

/// Refuses to give up a member that answers at its own address, although it is not among the endpoints.
async fn check_gone(cluster: &Cluster, members: &[Member]) -> Result<(), Error> {
    let answers = async |member: &Member| {
        let Ok(address) = member.addresses.client.parse() else { return false };
        cluster.identity(&address).await.is_ok_and(|found| found.instance == member.instance)
    };
    let answered = join_all(members.iter().map(answers)).await;
    let Some((member, _)) = members.iter().zip(answered).find(|(_, has_answered)| *has_answered) else { return Ok(()) };
    let Member { id, name, addresses, .. } = member;
    let problem =
        format!("member {id} ({name}) is not lost: it answers at {}; add it to the endpoints", addresses.client);
    Err(Error::precondition(Reason::ChangeUnsafe, problem))
}

impl Recovery {
    /// Carries out the recovery, and reports each step to `observe`. After an error, plan it again: that finds what is left to do.
    ///
    /// # Errors
    /// [`Error::Refused`] with `CHANGE_UNSAFE` if the survivor has found a leader since it was asked.
    pub async fn run(self, mut observe: impl FnMut(&ClusterStep) + Send) -> Result<Configuration, Error> {
        with_request_id(async move {
            if !self.is_resumed {
                self.request().await?;
                observe(&ClusterStep::Recovering(self.survivor.clone()));
            }
            let alone = self.await_leadership().await?;
            if self.added.is_empty() { Ok(alone) } else { self.cluster.add(self.added).on_step(observe).await }
        })
        .await
    }

    async fn request(&self) -> Result<(), Error> {
        let cluster_id = self.identity.cluster.as_ref().map_or_default(ClusterId::to_string);
        let request = RecoverRequest { cluster_id, instance_id: self.identity.instance.clone() };
        let ask = |connection| {
            let request = request.clone();
            async move { cluster(connection).recover(request).await }
        };
        let (network, survivor) = (&self.cluster.network, &self.survivor);
        let call = Call::changes("requesting the recovery");
        match RetryingCall::at(network, survivor.clone(), call, network.settings().timeout).answer(ask).await {
            // An earlier request has arrived, and the node has its new cluster id already.
            Err(Error::Refused(refusal)) if refusal.is(Reason::WrongCluster) => Ok(()),
            answer => answer.map(drop),
        }
    }

    /// Waits until the survivor leads its new cluster.
    async fn await_leadership(&self) -> Result<Configuration, Error> {
        let network = &self.cluster.network;
        let deadline = &mut Deadline::new(network);
        loop {
            // A stopped member lists no members, so its identity comes first.
            if self.is_resumed || identify(network, &self.survivor, deadline).await?.cluster != self.identity.cluster {
                let configuration = membership::ask(network, &self.survivor, deadline).await?;
                if configuration.leader.is_some() {
                    return Ok(configuration);
                }
            }
            if !deadline.pause().await {
                return Err(Error::timed_out("waiting for the survivor to restart", deadline.whole()));
            }
        }
    }
}
