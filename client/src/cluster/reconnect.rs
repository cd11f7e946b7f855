//! Reconnects members after all of their addresses have changed.
//!
//! The log only has their old addresses, and only a leader could write the new ones to it.

use std::sync::Arc;

use silhouette_proto::v1::{LearnPeersRequest, PeerAddress};

use super::{Configuration, Deadline, Identity, MemberState, identify_all, membership};
use crate::{
    Address, ClusterId, Error, MemberId, Reason,
    network::{Call, Network, RetryingCall, cluster},
};

/// Sends each endpoint the addresses of the others, until they have a leader that knows all addresses.
pub(super) async fn reconnect(network: &Arc<Network>) -> Result<Configuration, Error> {
    let deadline = &mut Deadline::new(network);
    let nodes = identify_all(network, network.directory().endpoints(), deadline).await?;
    let id = common_cluster(&nodes)?;
    let peer = |(_, node): &(Address, Identity)| PeerAddress {
        member_id: node.member.map_or(0, MemberId::get),
        address: node.addresses.peer.clone(),
    };
    let request = LearnPeersRequest { cluster_id: id.to_string(), peers: nodes.iter().map(peer).collect() };
    let is_reconnected = |known: &Configuration| {
        let is_known = |node: &Identity| {
            known.of_instance(&node.instance).is_some_and(|member| member.addresses == node.addresses)
        };
        known.leader.is_some() && nodes.iter().all(|(_, node)| is_known(node))
    };
    loop {
        for (node, _) in &nodes {
            send_peers(network, node, &request, deadline).await?;
        }
        // Ask an endpoint: other members may no longer be at the address that the log has.
        let known = membership::ask(network, &nodes[0].0, deadline).await?;
        if is_reconnected(&known) {
            return Ok(known);
        }
        if !deadline.pause().await {
            let peers = nodes.iter().map(|(_, node)| node.addresses.peer.as_str()).collect::<Vec<_>>().join(", ");
            let problem = format!(
                "some members still cannot find a leader; pass a majority of the {} voters as endpoints, and check \
                 that they can reach each other at {peers}",
                known.voters().count()
            );
            return Err(Error::precondition(Reason::NoLeader, problem));
        }
    }
}

async fn send_peers(
    network: &Arc<Network>,
    node: &Address,
    request: &LearnPeersRequest,
    deadline: &Deadline,
) -> Result<(), Error> {
    let ask = |connection| {
        let request = request.clone();
        async move { cluster(connection).learn_peers(request).await }
    };
    let call = Call::changes("sending the node the addresses of other members");
    RetryingCall::at(network, node.clone(), call, deadline.left()).answer(ask).await.map(drop)
}

/// The cluster that all these nodes are members of. Pure.
fn common_cluster(nodes: &[(Address, Identity)]) -> Result<&ClusterId, Error> {
    let mut common = None;
    for (index, (node, identity)) in nodes.iter().enumerate() {
        let (Some(id), false) = (&identity.cluster, identity.state == MemberState::Removed) else {
            let problem = format!("{node} is {} and not a member of a cluster; leave it out", identity.state);
            return Err(Error::precondition(Reason::Uninitialised, problem));
        };
        let common = *common.get_or_insert(id);
        let duplicate = nodes[..index].iter().find(|(_, other)| other.member == identity.member);
        if id != common || duplicate.is_some_and(|(_, other)| other.instance != identity.instance) {
            let first = &nodes[0].0;
            let problem =
                format!("{node} and {first} belong to different clusters; pass endpoints of only one of them");
            return Err(Error::precondition(Reason::WrongCluster, problem));
        }
    }
    common.ok_or_else(|| Error::InvalidArgument("no endpoints were given".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Addresses;

    fn node(number: u8, cluster: Option<&str>, member: u64) -> (Address, Identity) {
        let identity = Identity {
            instance: format!("{number:032x}"),
            state: if cluster.is_some() { MemberState::Voter } else { MemberState::Uninitialised },
            cluster: cluster.map(|id| id.parse().expect("an id")),
            member: MemberId::new(member),
            name: format!("node-{number}"),
            addresses: Addresses::default(),
            version: String::new(),
            latest_cluster_version: 2,
        };
        (format!("node-{number}:1").parse().expect("an address"), identity)
    }

    #[test]
    fn only_members_of_one_cluster_are_reconnected() {
        let reason = |nodes: &[_]| common_cluster(nodes).expect_err("refused").known_reason().expect("a known reason");
        let ours = [node(1, Some("c1"), 1), node(2, Some("c1"), 2)];
        assert_eq!(common_cluster(&ours).expect("one cluster").to_string(), "c1");
        assert_eq!(reason(&[ours[0].clone(), node(2, Some("c2"), 2)]), Reason::WrongCluster);
        assert_eq!(
            reason(&[ours[0].clone(), node(2, Some("c1"), 1)]),
            Reason::WrongCluster,
            "two clusters with one name"
        );
        assert_eq!(reason(&[ours[0].clone(), node(3, None, 0)]), Reason::Uninitialised);
    }
}
