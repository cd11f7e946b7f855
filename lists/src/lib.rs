//! Silhouette's private lists, without I/O: which list of a series to read, and the format of hashed lists. The Rust client,
//! Python and the client for browsers all use this crate; nodes and mirrors do not.
//!
//! A hashed list is an ordinary round whose values are buckets of salted fingerprints, each with its Merkle path. A
//! [`Manifest`] has the kind of key, the salts, the root and the round's description, and the publisher may sign it. A reader
//! fetches one bucket by a private query. `docs/reference/hashed-lists.md` gives the bytes.
//!
//! # Invariants
//! - Publishers and readers bring a key into the same [normal form](KeyKind::normal_form_with). A key that has none is an
//!   error, never "not listed".
//! - A key takes one query, also if it is a domain with many parents, or invalid.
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
//! let list = builder.finish();
//! assert_eq!(list.summary().covered.count, 1);
//!
//! let hit = list.vartime_find(b"https://WWW.Phishing.example/login")?;
//! assert_eq!(hit.map(|hit| hit.entry).as_deref(), Some(&b"phishing.example"[..]));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![warn(missing_docs)]

mod bucket;
mod choice;
mod domain;
mod error;
mod hash;
mod key;
mod manifest;
mod merkle;
mod search;
mod signature;

#[cfg(feature = "native")]
mod builder;
#[cfg(feature = "native")]
mod draft;
#[cfg(feature = "native")]
mod file;
#[cfg(feature = "native")]
mod filling;

#[cfg(feature = "native")]
pub use builder::{List, ListBuilder, ListSummary, Tally};
pub use choice::{ChoiceStep, ChosenList, KnownList, ListChoice, list_number};
#[cfg(feature = "native")]
pub use draft::{ManifestDraft, Signing};
pub use error::ListError;
#[cfg(feature = "native")]
pub use file::{Columns, FileError, ListFile, is_html, read_file, suggest_flags};
#[cfg(feature = "native")]
pub use filling::{Buckets, FillError};
pub use key::{InvalidKey, KeyKind, UnknownKeyKind};
pub use manifest::Manifest;
pub use search::{Hit, Search};
#[cfg(feature = "native")]
pub use signature::SigningKey;
pub use signature::{KeyError, PublicKey, Signature};

#[cfg(test)]
mod tests;
