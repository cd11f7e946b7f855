//! What each cluster version brings.
//!
//! A cluster's version says what its members may replicate and store. At each version they write the same bytes, and decide
//! every entry in the same way, as the first release that supported it. So members of several releases can work together,
//! and each can be downgraded again. New commands, fields and formats need a later version, to which an administrator raises
//! the cluster once every member supports it.

/// The version of the clusters that Silhouette 0.1 creates.
pub const FIRST_VERSION: u32 = 1;

/// The latest cluster version that this release supports, and the version of the clusters that it creates.
pub const LATEST_VERSION: u32 = 7;

/// Something that not every cluster version has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Feature {
    /// The files of encodings are encrypted.
    EncryptedEncodings,
    /// A round can leave absent keys undefined, so that its rows need no tag.
    UntaggedRows,
    /// A round can record the type of its values.
    ValueTypes,
    /// A round can state the length of its keys.
    KeyLengths,
    /// The limits of rounds can change.
    ChangingLimits,
    /// Revocations of certificates and tokens are replicated.
    ReplicatedRevocations,
    /// An open round stores its changes in a journal.
    Journal,
    /// The log and the state share one copy of a long chunk.
    SharedPayloads,
    /// Chunks travel encoded, and are digested whole instead of pair by pair.
    ChunkDigests,
    /// A node writes an audit log. This depends only on the latest version that the node supports.
    AuditLog,
    /// A node reads `nodes`, `uri`, `memory` and `NAME@TIME` in its access rules. This, too, depends only on the node.
    ExtendedAccessRules,
    /// A node serves mirrors, and reads `anyone`, `series`, `openRounds` and the roles `publisher` and `mirror` in its access
    /// rules. It shows `clients.crt` only for hosts that it has. This, too, depends only on the node.
    Mirrors,
    /// A round can have a small hint.
    SmallHints,
    /// A round can be plain: its encoding is the sorted pairs.
    PlainRounds,
    /// The entry that completes a round seals it, and a publication of one chunk is one entry.
    SealingPublications,
    /// A publication needs no content digest.
    OptionalContentDigests,
    /// A round becomes Ready before members have stored its encoding.
    EarlyReports,
    /// The keys of new rounds are in one file.
    KeySlots,
    /// Members refuse peers that do not name the data directories of both sides.
    PeerInstances,
    /// A round can hold the buckets of a hashed list, and carry its manifest.
    HashedLists,
    /// A rollback is one checked entry, and the entry that attaches a manifest also prunes the series.
    AtomicSeries,
    /// The parts of a hashed list can have one public seed, so that all of them answer the same query.
    SharedQueries,
}

impl Feature {
    /// The first cluster version that has it.
    pub const fn since(self) -> u32 {
        match self {
            // Silhouette 0.2.
            Self::EncryptedEncodings => 2,
            Self::UntaggedRows => 3,
            // Silhouette 0.3.
            Self::ValueTypes
            | Self::KeyLengths
            | Self::ChangingLimits
            | Self::ReplicatedRevocations
            | Self::Journal
            | Self::SharedPayloads
            | Self::ChunkDigests
            | Self::AuditLog
            | Self::ExtendedAccessRules => 4,
            // Silhouette 0.4.
            Self::Mirrors
            | Self::SmallHints
            | Self::PlainRounds
            | Self::SealingPublications
            | Self::OptionalContentDigests
            | Self::EarlyReports
            | Self::KeySlots => 5,
            // Silhouette 0.5.
            Self::PeerInstances | Self::HashedLists => 6,
            // Silhouette 0.6.
            Self::AtomicSeries | Self::SharedQueries => 7,
        }
    }

    /// Whether this cluster version has it.
    pub const fn is_in(self, version: u32) -> bool {
        version >= self.since()
    }
}
