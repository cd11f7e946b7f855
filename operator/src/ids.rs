//! Newtypes for names and numbers, so that they cannot be mixed up.

use std::fmt;

/// Declares a newtype over a string.
macro_rules! text {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub String);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(text.to_owned())
            }
        }
    };
}

text!(
    /// The ID of a Silhouette cluster, which all its members report.
    ClusterId
);
text!(
    /// The ID of a data directory. A wiped disk gets a new one.
    InstanceId
);
text!(
    /// The API server's unique ID of an object, which is never reused.
    Uid
);
text!(
    /// The API server's version of an object. Writes name the version that was read.
    ResourceVersion
);

/// A version that no object ever has, because etcd's revision is already 1 before the first write. An apply that names
/// it creates a missing object, and is refused if the object exists. Fields of a plain create would belong to an
/// update, and later applies could not remove them.
pub const UNUSED_VERSION: &str = "1";

text!(
    /// A revision of the pod template: `controller-revision-hash`.
    Revision
);

/// A pod's ordinal in its StatefulSet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ordinal(pub u32);

impl Ordinal {
    /// The number of pods that a StatefulSet needs to include this ordinal.
    pub const fn replicas_needed(self) -> u32 {
        self.0.saturating_add(1)
    }
}

impl fmt::Display for Ordinal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A member's number within its cluster, which is never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberId(pub u64);

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Log index of a cluster configuration. Membership changes name the configuration that was observed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConfigurationIndex(pub u64);

impl fmt::Display for ConfigurationIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
