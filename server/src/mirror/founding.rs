//! Tells a cluster from one that was rebuilt in its place.

use std::fmt;

use crate::{ids::MemberId, state::State};

/// One bootstrap of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Founding {
    cluster: String,
    /// The instance id of its first member. A cluster forgets members that left long ago.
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

    /// Whether the two are certainly not the same.
    fn differs_from(&self, other: &Self) -> bool {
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
        let read = |text| Founding::from_wire(text).expect("it names a cluster");
        let mut known = read("blue/");
        for same in ["blue/aa", "blue/", "blue/aa"] {
            assert!(!known.update(read(same)), "{same}");
        }
        for rebuilt in ["blue/bb", "green/"] {
            assert!(known.update(read(rebuilt)), "{rebuilt}");
            assert_eq!(known.to_string(), rebuilt);
        }
        assert_eq!(Founding::from_wire(""), None);
    }
}
