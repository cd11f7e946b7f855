//! The rules of a private lookup, without I/O: what a client sends, and what it accepts from a node. The Rust client and
//! the client for browsers add their own transport.
//!
//! # Invariants
//! - A [`Description`] is consistent: every value that follows from others has been compared with them.
//! - A hint, an encoding or an answer is accepted only if its digest is the one in the description.
//! - The number of queries depends only on the description and on the padded number of keys ([`pad_keys`]).
//!
//! # Example
//! ```
//! use silhouette_lookup::{Description, pad_keys};
//! use silhouette_proto::v1::{QueryRequest, QueryResponse, Shape};
//!
//! fn get(
//!     shape: &Shape,
//!     hint: &[u8],
//!     key: &[u8],
//!     send: impl Fn(QueryRequest) -> QueryResponse,
//! ) -> Result<Option<Vec<u8>>, Box<dyn std::error::Error>> {
//!     let description = Description::from_wire(shape)?;
//!     let reader = description.read_hint(hint)?;
//!     let mut answers = Vec::new();
//!     for key in pad_keys(vec![key.to_vec()], description.padded_lookups(1))? {
//!         let (query, pending) = reader.query(&key)?;
//!         let response = send(description.query_request(&[query.into()]));
//!         answers.push((pending, description.read_answers(response, 1)?.remove(0)));
//!     }
//!     // Decrypt only after the last answer has arrived, so that no value can influence a request.
//!     let values: Result<Vec<_>, _> = answers.into_iter().map(|(pending, answer)| pending.open(&answer)).collect();
//!     Ok(values?.remove(0))
//! }
//! ```

#![warn(missing_docs)]

mod assembly;
mod description;
mod error;
mod messages;
mod padding;
mod target;

pub use assembly::Assembly;
pub use description::Description;
pub use error::Inconsistency;
pub use padding::pad_keys;
pub use target::QueryTarget;

#[cfg(test)]
mod tests;
