//! Tells a cluster from one that was rebuilt in its place.

use std::fmt;

use crate::{ids::MemberId, state::State};

/// One bootstrap of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Founding {
    cluster: String,
    /// The instance id of its first member. Nodes of 0.5 do not name it, and a cluster forgets members that left long ago.
    founder: Option<String>,
}

impl Founding {
    pub(crate) fn of(state: &State) -> Self {
        let founder = state.member(MemberId::FOUNDER).map(|founder| founder.instance.to_string());
        Self { cluster: state.cluster_id().to_string(), founder }
    }

    /// Reads the form `CLUSTER/FOUNDER`; `None` if the text is empty.
    pub(super) fn from_wire(text: &str) -> Option<Self> {
        let (cluster, founder) = text.split_once('/').unwrap_or((text, ""));
        let founder = (!founder.is_empty()).then(|| founder.to_owned());
        (!cluster.is_empty()).then(|| Self { cluster: cluster.to_owned(), founder })
    }

    /// The version of this many revocations. Within one founding, revocations are only ever added.
    pub(crate) fn revocations_version(&self, revocations: usize) -> String {
        format!("{self}/{revocations}")
    }

    /// The founding in such a version, which is all that nodes and mirrors of 0.5 send.
    pub(crate) fn from_revocations_version(version: &str) -> Option<Self> {
        Self::from_wire(version.rsplit_once('/')?.0)
    }

    /// Whether the two are certainly not the same.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        let founders = self.founder.as_ref().zip(other.founder.as_ref());
        self.cluster != other.cluster || founders.is_some_and(|(one, other)| one != other)
    }

    /// Adopts what a node says, without forgetting a founder that the node leaves out. Returns whether the cluster was rebuilt.
    pub(super) fn update(&mut self, named: Self) -> bool {
        let is_rebuilt = self.differs_from(&named);
        if is_rebuilt || self.founder.is_none() {
            *self = named;
        }
        is_rebuilt
    }
}

impl fmt::Display for Founding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.cluster, self.founder.as_deref().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_leave_out_the_founder_neither_fake_nor_hide_a_rebuild() {
        let read = |version| Founding::from_revocations_version(version).expect("it names a cluster");
        let mut known = read("blue/0");
        for same in ["blue/aa/0", "blue/1", "blue//1"] {
            assert!(!known.update(read(same)), "{same}");
        }
        for rebuilt in ["blue/bb/1", "green/1"] {
            assert!(known.update(read(rebuilt)), "{rebuilt}");
            assert_eq!(Founding::from_revocations_version(&known.revocations_version(7)), Some(read(rebuilt)));
        }
        assert_eq!(Founding::from_revocations_version(""), None);
    }
}
