//! Silhouette's private lists: which list of a series to read, and the format of hashed lists. The Rust client, Python and
//! the client for browsers all use this crate; nodes and mirrors do not. It uses no network.
//!
//! A hashed list is an ordinary round whose values are buckets of salted fingerprints, each with its Merkle path. A
//! [`Manifest`] has the kind of key, the salts, the root and the round's description, and the publisher may sign it. A reader
//! fetches one bucket by a private query. A large list is several such rounds, its parts.
//! `docs/reference/hashed-lists.md` gives the bytes.
//!
//! # Invariants
//! - Publishers and readers bring a key into the same [normal form](KeyKind::normal_form_with). A key that has none is
//!   [invalid](Verdict::Invalid), never "not listed".
//! - A key takes one bucket of every part, also if it is a URL of any depth, or invalid.
//! - A verdict comes only from a bucket that matches the manifest's root. The buckets of dummies are checked too.
//! - A reader with public keys accepts only a list that one of them has signed for this series, and that has not expired.
//! - Which list is read depends on no key, and on no description from an earlier lookup ([`ListChoice`]).
//!
//! # Example
//! ```
//! use silhouette_lists::{KeyKind, ListBuilder};
//!
//! let mut builder = ListBuilder::new(KeyKind::Domain)?;
//! builder.add(b"phishing.example", b"")?;
//! builder.add(b"www.phishing.example", b"")?;
//! let list = builder.finish()?;
//! assert_eq!(list.summary().covered.count, 1);
//!
//! let hit = list.vartime_find(b"https://WWW.Phishing.example/login")?;
//! assert_eq!(hit.map(|hit| hit.entry).as_deref(), Some(&b"phishing.example"[..]));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![warn(missing_docs)]

mod address;
mod bucket;
mod choice;
mod crowded;
mod error;
mod hash;
mod host;
mod index;
mod key;
mod manifest;
mod merkle;
mod page;
mod question;
mod search;
mod signature;
mod steps;
mod verdict;

#[cfg(feature = "native")]
mod builder;
#[cfg(feature = "native")]
mod compilation;
#[cfg(feature = "native")]
mod content;
#[cfg(feature = "native")]
mod draft;
#[cfg(feature = "native")]
mod file;
#[cfg(feature = "native")]
mod filling;
#[cfg(feature = "native")]
mod list;
#[cfg(feature = "native")]
mod plan;
#[cfg(feature = "native")]
mod randomness;
#[cfg(feature = "native")]
mod ranges;
#[cfg(feature = "native")]
mod reach;
#[cfg(feature = "native")]
mod rules;
#[cfg(feature = "native")]
mod sizing;
#[cfg(feature = "native")]
mod sources;
#[cfg(feature = "native")]
mod spill;
#[cfg(feature = "native")]
mod summary;

#[cfg(feature = "native")]
pub use builder::{AddError, Allowlist, ListBuilder};
pub use choice::{ChoiceStep, ChosenList, KnownList, ListChoice, list_number};
#[cfg(feature = "native")]
#[doc(hidden)]
pub use compilation::{Compilation, Input, Report, arrange};
#[cfg(feature = "native")]
pub use draft::{PartDraft, Signing};
pub use error::ListError;
#[cfg(feature = "native")]
pub use file::{
    Columns, FileError, KeyFile, Layout, ListFile, ReadProgress, is_html, read_file, read_file_with_progress,
    read_keys, suggest_flags,
};
#[cfg(feature = "native")]
pub use filling::Buckets;
pub use key::{InvalidKey, KeyKind, UnknownKeyKind};
#[cfg(feature = "native")]
pub use list::List;
pub use manifest::{FINGERPRINT_BYTES, Manifest};
#[cfg(feature = "native")]
pub use plan::{DEFAULT_FINGERPRINT_BYTES, FillError, ListPlan};
pub use question::Question;
pub use search::Search;
#[cfg(feature = "native")]
pub use signature::SigningKey;
pub use signature::{KeyError, PublicKey, Signature};
#[cfg(feature = "native")]
pub use sizing::{CheaperLimit, ListCost, PartSize, RoundLimits};
#[cfg(feature = "native")]
pub use sources::SourceSize;
#[cfg(feature = "native")]
pub use spill::SpillError;
#[cfg(feature = "native")]
pub use summary::{FileSummary, ListSummary, Tally};
pub use verdict::{Hit, Verdict};

#[cfg(test)]
mod tests;
