//! Cluster versions.
//!
//! A cluster's version says what its members may replicate. At each version they decide every entry in the same way as the
//! first release that supported it, so members of two releases can work together, and each can be downgraded again. New
//! commands and replicated fields need a later version, to which the cluster is raised once every member supports it.

/// The latest cluster version that this release supports, and the version of the clusters that it creates.
pub const LATEST_VERSION: u32 = 9;

/// The lowest version at which a cluster accepts writes. The leader of an older cluster raises it to this version by itself.
pub const MINIMUM_VERSION: u32 = 8;

/// From this version on, a leader marks new rounds, they can record a [`RowType`](crate::RowType), and there are runs.
pub const MARKS_VERSION: u32 = 9;
