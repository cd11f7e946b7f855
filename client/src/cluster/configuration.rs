//! Defines the configuration of a cluster: its members and their state.

use std::fmt;

use silhouette_proto::v1;

use crate::{Address, ClusterId, Error, MemberId};

/// A position in the cluster's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct LogIndex(pub(super) u64);

impl LogIndex {
    /// The position as a number.
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for LogIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A term of the cluster; each has at most one leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Term(pub(super) u64);

impl Term {
    /// The term as a number.
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// One member of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// Its id, which is never reused.
    pub id: MemberId,
    /// The instance id of its data directory, 32 hexadecimal digits.
    pub instance: String,
    /// Its human-readable name.
    pub name: String,
    /// Its addresses.
    pub addresses: Addresses,
    /// Joining (an id was allocated), learner or voter.
    pub state: MemberState,
    /// The member that it replaces or has replaced.
    pub replaces: Option<MemberId>,
    /// The latest version of encodings, and of the cluster, that it supports; 0 until it has registered.
    pub encoding_version: u32,
    /// Memory that it offers for rounds, in bytes; 0 until it has registered.
    pub memory_budget_bytes: u64,
}

impl Member {
    /// Whether it was reached where another node answers now.
    pub(super) fn was_at(&self, endpoint: &Address, node: &Identity) -> bool {
        let Addresses { client, peer, .. } = &self.addresses;
        self.instance != node.instance
            && (client == endpoint.as_str() || (!peer.is_empty() && *peer == node.addresses.peer))
    }
}

/// The configuration of a cluster, as one of its nodes has applied it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Configuration {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// Position of the last membership change in the log.
    pub index: LogIndex,
    /// All current members.
    pub members: Vec<Member>,
    /// Whether a membership change is in progress.
    pub joint: bool,
    /// The leader, if the node knows one.
    pub leader: Option<MemberId>,
    /// The current term.
    pub term: Term,
    /// Number of voters that the cluster must have had before rounds can be started.
    pub initial_members: u32,
    /// Whether the cluster has ever had that many voters.
    pub formed: bool,
    /// The cluster's version, which determines what its members may log and store.
    pub version: u32,
}

impl Configuration {
    /// Finds a member by its id.
    pub fn member(&self, id: MemberId) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// The members that vote.
    pub fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.state == MemberState::Voter)
    }

    /// The voters that were reached where another node answers now, so that their disks are lost: an address leads to
    /// one node.
    pub(super) fn lost_at(&self, endpoint: &Address, node: &Identity) -> Vec<MemberId> {
        self.voters().filter(|member| member.was_at(endpoint, node)).map(|member| member.id).collect()
    }

    /// Whether a node that claims to belong to this cluster really does. Two clusters may have the same name, but they
    /// gave their member ids to different data directories.
    pub(super) fn knows(&self, node: &Identity) -> bool {
        self.of_instance(&node.instance).is_some_and(|member| Some(member.id) == node.member)
    }

    pub(super) fn of_instance(&self, instance: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.instance == instance)
    }

    pub(super) fn from_response(configuration: Option<v1::Configuration>) -> Result<Self, Error> {
        let configuration =
            configuration.ok_or_else(|| Error::inconsistent("the answer", "it contains no configuration"))?;
        Ok(Self {
            cluster: ClusterId::read(&configuration.cluster_id)?,
            index: LogIndex(configuration.conf_index),
            members: configuration.members.into_iter().map(read_member).collect::<Result<_, _>>()?,
            joint: configuration.joint,
            leader: MemberId::new(configuration.leader_id),
            term: Term(configuration.term),
            initial_members: configuration.initial_members,
            formed: configuration.formed,
            version: configuration.version,
        })
    }
}

fn read_member(member: v1::Member) -> Result<Member, Error> {
    let state = MemberState::from_wire(member.state())?;
    Ok(Member {
        state,
        id: MemberId::new(member.member_id)
            .ok_or_else(|| Error::inconsistent("the configuration", "a member has id 0"))?,
        instance: member.instance_id,
        name: member.name,
        addresses: Addresses::from_wire(member.addresses),
        replaces: MemberId::new(member.replaces),
        encoding_version: member.encoding_version,
        memory_budget_bytes: member.memory_budget_bytes,
    })
}

/// A node's membership state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum MemberState {
    /// Does not belong to a cluster.
    Uninitialised,
    /// Has a member id, but is not in the configuration yet.
    Joining,
    /// Replicates, but does not vote.
    Learner,
    /// Votes.
    Voter,
    /// Was removed from the cluster.
    Removed,
}

impl MemberState {
    pub(super) fn from_wire(state: v1::MemberState) -> Result<Self, Error> {
        match state {
            v1::MemberState::Uninitialised => Ok(Self::Uninitialised),
            v1::MemberState::Joining => Ok(Self::Joining),
            v1::MemberState::Learner => Ok(Self::Learner),
            v1::MemberState::Voter => Ok(Self::Voter),
            v1::MemberState::Removed => Ok(Self::Removed),
            v1::MemberState::Unspecified => Err(Error::inconsistent("the node's identity", "its state is missing")),
        }
    }
}

impl fmt::Display for MemberState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Uninitialised => "uninitialised",
            Self::Joining => "joining",
            Self::Learner => "learner",
            Self::Voter => "voter",
            Self::Removed => "removed",
        })
    }
}

/// A node's addresses, each as `host:port`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Addresses {
    /// For workers, clients and administrators.
    pub client: String,
    /// For other members.
    pub peer: String,
    /// For probes and metrics.
    pub http: String,
}

impl Addresses {
    pub(super) fn from_wire(addresses: Option<v1::Addresses>) -> Self {
        let v1::Addresses { client, peer, http } = addresses.unwrap_or_default();
        Self { client, peer, http }
    }

    pub(super) fn to_wire(&self) -> v1::Addresses {
        v1::Addresses { client: self.client.clone(), peer: self.peer.clone(), http: self.http.clone() }
    }
}

/// A node's identity.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Identity {
    /// Its instance id: 32 hexadecimal digits, chosen at random when the data directory was first used.
    pub instance: String,
    /// Its membership state.
    pub state: MemberState,
    /// Its cluster; `None` while it is uninitialised.
    pub cluster: Option<ClusterId>,
    /// Its member id; `None` while it is uninitialised.
    pub member: Option<MemberId>,
    /// Its human-readable name.
    pub name: String,
    /// Its addresses, as the node advertises them.
    pub addresses: Addresses,
    /// Version of the program.
    pub version: String,
    /// The latest cluster version that it supports.
    pub latest_cluster_version: u32,
}

impl Identity {
    pub(super) fn from_response(identity: Option<v1::Identity>) -> Result<Self, Error> {
        let identity = identity.ok_or_else(|| Error::inconsistent("the answer", "it contains no identity"))?;
        let state = MemberState::from_wire(identity.state())?;
        Ok(Self {
            state,
            instance: identity.instance_id,
            cluster: match identity.cluster_id.as_str() {
                "" => None,
                id => Some(ClusterId::read(id)?),
            },
            member: MemberId::new(identity.member_id),
            name: identity.name,
            addresses: Addresses::from_wire(identity.addresses),
            version: identity.version,
            latest_cluster_version: identity.latest_cluster_version,
        })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::cluster) fn id(number: u64) -> MemberId {
        MemberId::new(number).expect("not 0")
    }

    /// Members 1, 2, .. in these states.
    pub(in crate::cluster) fn configuration(states: &[MemberState]) -> Configuration {
        let member = |(number, state): (u64, &MemberState)| Member {
            id: id(number),
            instance: format!("{number:032x}"),
            name: format!("node-{number}"),
            addresses: Addresses::default(),
            state: *state,
            replaces: None,
            encoding_version: 0,
            memory_budget_bytes: 0,
        };
        Configuration {
            cluster: "c1".parse().expect("an id"),
            index: LogIndex(7),
            members: (1..).zip(states).map(member).collect(),
            joint: false,
            leader: Some(id(1)),
            term: Term(2),
            initial_members: 3,
            formed: true,
            version: 1,
        }
    }

    #[test]
    fn a_configuration_without_cluster_or_with_member_0_is_refused() {
        let wire = v1::Configuration { cluster_id: "c1".to_owned(), conf_index: 3, term: 2, ..Default::default() };
        let read = Configuration::from_response(Some(wire.clone())).expect("a configuration");
        assert_eq!((read.index, read.term, read.leader), (LogIndex(3), Term(2), None));
        let zero = v1::Member { state: v1::MemberState::Voter.into(), ..Default::default() };
        let broken = [v1::Configuration::default(), v1::Configuration { members: vec![zero], ..wire }];
        for configuration in broken {
            assert!(Configuration::from_response(Some(configuration)).is_err());
        }
        assert!(Configuration::from_response(None).is_err());
    }
}
