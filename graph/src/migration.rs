//! What only the runs and ledgers of earlier releases need.
//!
//! Such a run has spent its budget, so it must finish, and give the result that it gave then.
//!
//! | stored by | what | handled in |
//! |---|---|---|
//! | 0.2 | runs without an agreement | `exchange::cluster::migration` |
//! | 0.2 | triangles that are counted by rows of the adjacency matrix | [`triangles`] |
//! | 0.3 | digests without a key | [`is_plain_digest`] |
//! | 0.3 to 0.7 | agreements on an earlier [`Revision`] | [`revision`] |

pub(crate) mod revision;
pub(crate) mod triangles;

pub(crate) use revision::Revision;

/// Whether a ledger has recorded this digest as it is, and not with a key, whose id and a colon would precede it.
pub(crate) fn is_plain_digest(recorded: &str) -> bool {
    !recorded.contains(':')
}
