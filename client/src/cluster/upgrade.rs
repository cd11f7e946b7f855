//! Raises a cluster's version.

use silhouette_proto::{LATEST_VERSION, v1::RaiseVersionRequest};

use super::{Cluster, Configuration, Member, MemberState};
use crate::{
    Error, MemberId, Reason,
    network::{Call, cluster},
    request::with_request_id,
};

/// A newer version that a cluster can be raised to, now or once some members have been updated.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Upgrade {
    /// The version.
    pub version: u32,
    /// Members that do not support it yet. If there are none, [`Cluster::upgrade`] can be called.
    pub waits_for: Vec<MemberId>,
}

impl Configuration {
    /// The latest version that any member supports, if it is newer than the cluster's.
    pub fn upgrade(&self) -> Option<Upgrade> {
        self.upgrade_to(self.participants().map(|member| member.encoding_version).max()?)
    }

    /// `None` if the cluster has this version already.
    fn upgrade_to(&self, version: u32) -> Option<Upgrade> {
        let old = self.participants().filter(|member| member.encoding_version < version);
        (version > self.version).then(|| Upgrade { version, waits_for: old.map(|member| member.id).collect() })
    }

    /// The members that receive the log. Other nodes are checked when they are added.
    fn participants(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| matches!(member.state, MemberState::Learner | MemberState::Voter))
    }
}

impl Cluster {
    /// Raises the cluster's version to the latest that its leader supports, which enables the features of that version.
    /// This cannot be undone, and members can no longer run a program that does not support the version. Returns the
    /// version. Does nothing if the cluster already has it.
    ///
    /// The leader does the same by itself once all members have supported the version for `upgrade.delay`, by default an hour.
    ///
    /// # Errors
    /// [`Error::Refused`] or [`Error::Precondition`] with `VERSION_UNSUPPORTED` if a member runs an older program than
    /// another, or if the cluster can get no closer to this library's version until all are updated;
    /// [`Error::Refused`] with `MEMBER_UNREACHABLE` if one does not answer the leader.
    pub async fn upgrade(&self) -> Result<u32, Error> {
        self.raise_version(false).await
    }

    /// Asks every member, as upgrading does first, and changes nothing. Returns the version that the cluster would
    /// have.
    ///
    /// # Errors
    /// As [`Cluster::upgrade`].
    pub async fn check_upgrade(&self) -> Result<u32, Error> {
        self.raise_version(true).await
    }

    async fn raise_version(&self, dry_run: bool) -> Result<u32, Error> {
        with_request_id(async {
            let current = self.members().await?;
            // Checked here, because a leader of an earlier release takes its own latest version for the latest that there is.
            if let Some(Upgrade { version, waits_for }) =
                current.upgrade().or_else(|| current.upgrade_to(LATEST_VERSION))
                && !waits_for.is_empty()
            {
                let old = waits_for.iter().filter_map(|member| current.member(*member));
                let old: Vec<_> =
                    old.map(|member| format!("member {} ({})", member.id, member.addresses.client)).collect();
                let problem = format!(
                    "cluster version {version} needs a newer release of silhouette on {}; install it there, and start the node if it is down",
                    old.join(", ")
                );
                return Err(Error::precondition(Reason::VersionUnsupported, problem));
            }
            let ask = |connection| {
                let request = RaiseVersionRequest { cluster_id: current.cluster.to_string(), version: 0, dry_run };
                async move { cluster(connection).raise_version(request).await }
            };
            Ok(self.network.call(Call::changes("raising the cluster's version"), ask).await?.version)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::configuration::tests::{configuration, id};

    fn registered(versions: [u32; 4]) -> Configuration {
        use MemberState::{Joining, Voter};
        let mut configuration = configuration(&[Voter, Voter, Voter, Joining]);
        for (member, version) in configuration.members.iter_mut().zip(versions) {
            member.encoding_version = version;
        }
        configuration
    }

    #[test]
    fn an_upgrade_waits_for_members_that_support_only_earlier_versions() {
        assert_eq!(registered([1, 1, 1, 0]).upgrade(), None);
        let waiting = Upgrade { version: 2, waits_for: vec![id(1), id(3)] };
        assert_eq!(registered([1, 2, 0, 0]).upgrade(), Some(waiting));
        assert_eq!(registered([2, 2, 2, 0]).upgrade(), Some(Upgrade { version: 2, waits_for: vec![] }));
        assert_eq!(Configuration { version: 2, ..registered([2, 2, 2, 0]) }.upgrade(), None);
    }
}
