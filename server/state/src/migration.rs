//! What the state machine needs only for the data of clusters that earlier releases created.
//!
//! Such a cluster may have any version from 1 on. Its leader raises that to [`MINIMUM_VERSION`], and
//! until then stops cluster time and proposes only what keeps the cluster running. So nothing else has to ask for the version. That gate is needed:
//! a member of Silhouette 0.9 would apply some of today's entries differently at an earlier version.

mod reservations;

use silhouette_proto::{MARKS_VERSION, MINIMUM_VERSION};

use super::{Command, Limits, State};

/// The version of the clusters of Silhouette 0.1, which stores no version.
pub(super) const FIRST_VERSION: u32 = 1;

/// From this version on, members report an encoding before they have stored it.
const EARLY_REPORTS_VERSION: u32 = 5;

/// The default limits on open and on stored rounds, up to 0.10.
const EARLIER_ROUND_LIMITS: (u32, u32) = (64, 1_024);

pub(super) const fn first_version() -> u32 {
    FIRST_VERSION
}

/// Whether a record is written without its version. Members compare their states byte for byte.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
pub(super) const fn is_first_version(version: &u32) -> bool {
    *version == FIRST_VERSION
}

impl State {
    /// Whether the cluster's version has to be raised before it accepts writes.
    pub fn awaits_upgrade(&self) -> bool {
        self.version() < MINIMUM_VERSION
    }

    /// Whether all members can apply the entries of a [marked](super::RoundSpec::omissions) round. Everything else follows a round's mark, never the version.
    pub fn marks_rounds(&self) -> bool {
        self.version() >= MARKS_VERSION
    }

    /// Gives a cluster that has the earlier default limits on rounds today's. It lifts both or neither, because their ratio decides
    /// how many rounds a team may store.
    pub(super) fn lift_round_limits(&mut self) {
        let Limits { max_open_rounds, max_rounds, .. } = Limits::default();
        let current = self.cluster.changed_limits.as_mut().unwrap_or(&mut self.cluster.limits);
        if (current.max_open_rounds, current.max_rounds) == EARLIER_ROUND_LIMITS {
            (current.max_open_rounds, current.max_rounds) = (max_open_rounds, max_rounds);
        }
    }

    /// Whether a member's report of an encoding also says that it has stored it. A log may still have such reports, and all
    /// members must reach the same state however far behind they are.
    pub fn report_means_stored(&self) -> bool {
        self.version() < EARLY_REPORTS_VERSION
    }
}

impl Command {
    /// Whether a leader may propose this while its cluster [awaits its upgrade](State::awaits_upgrade). That includes
    /// shredding, or one dead member would preserve the pairs of Ready rounds.
    pub const fn may_precede_upgrade(&self) -> bool {
        matches!(
            self,
            Self::Tick
                | Self::AllocateMember { .. }
                | Self::RegisterMember { .. }
                | Self::ReportEncoding { .. }
                | Self::ReportHeld { .. }
                | Self::ReportLost { .. }
                | Self::Shred { .. }
                | Self::ReportDestroyed { .. }
                | Self::RaiseVersion { .. }
        )
    }
}
