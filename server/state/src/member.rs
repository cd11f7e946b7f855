//! Members, the configuration that they form, and the cluster's version.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{EncodingOutcome, Reply, State};
use crate::ids::{Digest, InstanceId, LogIndex, MemberId};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MemberState {
    /// Has an id, but is not in the configuration yet.
    Joining,
    /// Replicates, but does not vote.
    Learner,
    Voter,
    /// Has left permanently.
    Removed,
}

/// What the cluster knows about a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRecord {
    pub id: MemberId,
    /// The data directory that has this id.
    pub instance: InstanceId,
    /// Display name.
    pub name: String,
    /// Address for clients, as `host:port`.
    pub client_address: String,
    /// Address for peers, as `host:port`.
    pub peer_address: String,
    /// Address for probes, as `host:port`.
    pub http_address: String,
    /// The latest encoding and cluster version that it supports; 0 until it has registered.
    pub encoding_version: u32,
    /// Memory that it offers to rounds, in bytes; 0 until it has registered.
    pub memory_budget_bytes: u64,
    /// The member that it replaces.
    pub replaces: Option<MemberId>,
    /// Its membership state. Only log entries change it: a record in a command cannot set it.
    pub state: MemberState,
}

impl MemberRecord {
    /// Whether it has reported what it can encode and how much memory it offers.
    pub fn is_registered(&self) -> bool {
        self.encoding_version > 0
    }
}

/// Raft's own view of the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RaftConfiguration {
    /// Voters; while joint, those of the new configuration.
    pub voters: BTreeSet<MemberId>,
    /// Voters of the old configuration while joint, otherwise empty.
    pub outgoing_voters: BTreeSet<MemberId>,
    /// Members that replicate without a vote.
    pub learners: BTreeSet<MemberId>,
}

impl RaftConfiguration {
    /// Whether two configurations are in force at once.
    pub fn is_joint(&self) -> bool {
        !self.outgoing_voters.is_empty()
    }

    /// Whether `member` has a vote in either configuration.
    pub fn is_voter(&self, member: MemberId) -> bool {
        self.voters.contains(&member) || self.outgoing_voters.contains(&member)
    }

    /// Whether `member` is in the configuration, as a voter or a learner.
    pub fn contains(&self, member: MemberId) -> bool {
        self.is_voter(member) || self.learners.contains(&member)
    }
}

/// The configuration and the log index from which it applies.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Configuration {
    /// Log index of the last membership change.
    pub index: LogIndex,
    pub raft: RaftConfiguration,
}

/// The verdict of a sealing's reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// A majority of voters reports the same outcome.
    Agreed { input: Digest, encoding: Digest, hint: Digest },
    /// A majority has reported; some outcome could still win.
    Disagreed,
    /// No outcome can win any more, whatever the others report.
    Hopeless,
    /// Too few have reported.
    Pending,
}

impl RaftConfiguration {
    /// Whether the members for which `holds` is true are a majority: in both configurations while two are in force.
    pub fn has_majority(&self, holds: impl Fn(MemberId) -> bool) -> bool {
        let majority = |voters: &BTreeSet<MemberId>| {
            let holding = voters.iter().filter(|voter| holds(**voter)).count();
            holding * 2 > voters.len()
        };
        majority(&self.voters) && (!self.is_joint() || majority(&self.outgoing_voters))
    }

    /// The verdict of the voters' reports.
    pub(super) fn verdict(&self, reports: &BTreeMap<MemberId, EncodingOutcome>) -> Verdict {
        let reports: BTreeMap<MemberId, EncodingOutcome> =
            reports.iter().filter(|(member, _)| self.is_voter(**member)).map(|(k, v)| (*k, *v)).collect();
        let mut may_agree = self.has_majority(|voter| !reports.contains_key(&voter));
        for outcome in reports.values() {
            let EncodingOutcome::Encoded { input, encoding, hint } = *outcome else { continue };
            if self.has_majority(|voter| reports.get(&voter) == Some(outcome)) {
                return Verdict::Agreed { input, encoding, hint };
            }
            may_agree |= self.has_majority(|voter| reports.get(&voter).is_none_or(|other| other == outcome));
        }
        match (may_agree, self.has_majority(|voter| reports.contains_key(&voter))) {
            (false, _) => Verdict::Hopeless,
            (true, true) => Verdict::Disagreed,
            (true, false) => Verdict::Pending,
        }
    }
}

impl State {
    /// The cluster's version. It never decreases.
    pub fn version(&self) -> u32 {
        self.cluster.version
    }

    pub(super) fn raise_version(&mut self, version: u32) -> Reply {
        let did_mark_rounds = self.marks_rounds();
        self.cluster.version = self.cluster.version.max(version);
        if self.marks_rounds() && !did_mark_rounds {
            self.lift_round_limits();
        }
        Reply::Done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configuration(voters: &[u64], outgoing: &[u64]) -> RaftConfiguration {
        RaftConfiguration {
            voters: voters.iter().map(|id| MemberId(*id)).collect(),
            outgoing_voters: outgoing.iter().map(|id| MemberId(*id)).collect(),
            learners: [MemberId(9)].into(),
        }
    }

    /// Reports of members: `Some(n)` is an encoding of its own kind, `None` a failure.
    fn verdict(configuration: &RaftConfiguration, reports: &[(u64, Option<u8>)]) -> Verdict {
        let outcome = |kind: Option<u8>| {
            kind.map_or(EncodingOutcome::Failed, |kind| EncodingOutcome::Encoded {
                input: Digest([1; 32]),
                encoding: Digest([kind; 32]),
                hint: Digest([2; 32]),
            })
        };
        configuration.verdict(&reports.iter().map(|(member, kind)| (MemberId(*member), outcome(*kind))).collect())
    }

    fn agreed(kind: u8) -> Verdict {
        Verdict::Agreed { input: Digest([1; 32]), encoding: Digest([kind; 32]), hint: Digest([2; 32]) }
    }

    #[test]
    fn a_majority_of_voters_decides() {
        let three = configuration(&[1, 2, 3], &[]);
        assert_eq!(verdict(&three, &[]), Verdict::Pending);
        assert_eq!(verdict(&three, &[(1, Some(7))]), Verdict::Pending);
        assert_eq!(verdict(&three, &[(1, Some(7)), (9, Some(7))]), Verdict::Pending, "learners do not vote");
        assert_eq!(verdict(&three, &[(1, Some(7)), (3, Some(7))]), agreed(7));
        assert_eq!(verdict(&three, &[(1, Some(7)), (2, Some(8)), (3, Some(7))]), agreed(7));
    }

    #[test]
    fn without_agreement_the_verdict_depends_on_the_missing_reports() {
        let three = configuration(&[1, 2, 3], &[]);
        assert_eq!(verdict(&three, &[(1, Some(7)), (2, Some(8))]), Verdict::Disagreed);
        assert_eq!(verdict(&three, &[(1, Some(7)), (2, None)]), Verdict::Disagreed);
        assert_eq!(verdict(&three, &[(1, None), (2, None)]), Verdict::Hopeless);
        assert_eq!(verdict(&three, &[(1, Some(7)), (2, Some(8)), (3, Some(6))]), Verdict::Hopeless);
        let five = configuration(&[1, 2, 3, 4, 5], &[]);
        assert_eq!(verdict(&five, &[(1, None), (2, None)]), Verdict::Pending);
        assert_eq!(verdict(&five, &[(1, None), (2, None), (3, Some(7))]), Verdict::Disagreed);
        assert_eq!(verdict(&five, &[(1, None), (2, Some(8)), (3, Some(7))]), Verdict::Disagreed);
        assert_eq!(verdict(&five, &[(1, None), (2, Some(8)), (3, Some(7)), (4, Some(6))]), Verdict::Hopeless);
    }

    #[test]
    fn while_joint_both_majorities_must_agree() {
        let joint = configuration(&[1, 2, 4], &[1, 2, 3]);
        assert_eq!(verdict(&joint, &[(1, Some(7)), (4, Some(7))]), Verdict::Pending);
        assert_eq!(verdict(&joint, &[(1, Some(7)), (3, Some(7))]), Verdict::Pending);
        assert_eq!(verdict(&joint, &[(1, Some(7)), (3, Some(7)), (4, Some(7))]), agreed(7));
        assert_eq!(verdict(&joint, &[(1, None), (3, None)]), Verdict::Hopeless, "the old configuration cannot agree");
    }

    #[test]
    fn an_empty_set_is_not_a_majority() {
        assert!(!RaftConfiguration::default().has_majority(|_| true));
    }
}
