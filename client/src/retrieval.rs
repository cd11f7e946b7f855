//! Looks up values without revealing the keys.
//!
//! The number of a lookup's queries is decided before the first answer arrives, from the round's public shape and either the padded
//! number of keys or a fixed number of lookups. How they are split into calls depends only on how quickly answers arrive. An
//! absent key triggers no further request. Only a node that is slow, fails or disagrees does, and that is found out without the
//! keys: by the clock, by digests, and by comparing encrypted answers.

mod agreement;
mod cache;
mod cached_round;
mod delivery;
mod download;
mod lists;
mod lookups;
mod pairs;
mod parts;
mod progress;
mod queries;
mod quorum;
mod shape;
mod slot;
mod source;
mod transfer;
mod window;

use std::fmt;

pub(crate) use cache::{CachedList, RoundCache};
pub(crate) use cached_round::CachedRound;
pub(crate) use delivery::Delivery;
pub(crate) use lists::choose_list;
pub use lookups::GetMany;
pub(crate) use lookups::check_room_for_keys;
pub use pairs::Pairs;
pub(crate) use parts::ask_parts;
pub(crate) use quorum::{Question, Quorum, Turnout};
pub use shape::Shape;
pub(crate) use shape::inconsistent;
use silhouette_pir::{Method as PirMethod, choose_method, choose_method_for_rounds, okvs::Encoding};
use silhouette_proto::v1;
pub(crate) use source::Source;

use crate::{Client, Downloads, Error, Progress, RoundUid, RowType, ValueType};

/// A round's description exactly as a node sends it, for a manifest.
pub(crate) async fn describe_for_manifest(client: &Client, round: RoundUid) -> Result<v1::Shape, Error> {
    let (request, route) = (agreement::request_for(&round.into(), false), client.network.begin_lookup(None));
    let shape =
        agreement::ask(&client.network, client.agreement(), route, &request, |response| Ok(response.shape)).await?;
    let shape = shape.filter(|shape| shape.round_uid == round.to_string());
    shape.ok_or_else(|| Error::inconsistent("the round's description", "it is missing, or belongs to another round"))
}

/// Downloads the table of a round that is not plain, past the cache.
pub(crate) async fn download_table(
    client: &Client,
    shape: &v1::Shape,
    mut observe: impl FnMut(Progress) + Send,
) -> Result<Encoding, Error> {
    let shape = Shape::from_wire(shape)?;
    let mut report = |done| observe(Progress { done, total: shape.encoding_bytes() });
    match transfer::fetch_encoding(&client.network, client.agreement(), transfer::DOWNLOADING, &shape, &mut report)
        .await?
    {
        download::Download::Table(encoding) => Ok(encoding),
        download::Download::Plain(_) | download::Download::Sorted(_) => {
            Err(Error::inconsistent("the round's description", "it says that the round has no table"))
        }
    }
}

/// How values were read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Method {
    /// By private queries.
    Queries,
    /// From the whole masked encoding, which was downloaded.
    Download,
}

/// Amount of data that lookups have transferred, without framing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Traffic {
    /// Number of queries sent, including dummies. Retries are not counted, and a query that all parts of a list answer counts once.
    pub queries: u64,
    /// Bytes of queries. With a [majority](crate::Agreement::Majority), a query and its answer count once for each of its nodes.
    pub bytes_sent: u64,
    /// Bytes of answers, hint and encoding.
    pub bytes_received: u64,
}

/// How a lookup has read its values, and how much data that took.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cost {
    pub(crate) method: Method,
    pub(crate) traffic: Traffic,
}

/// The result of lookups.
#[derive(Clone, PartialEq, Eq)]
pub struct Answers {
    values: Vec<Option<Vec<u8>>>,
    value_type: Option<ValueType>,
    row_type: Option<RowType>,
    method: Method,
    traffic: Traffic,
}

impl Answers {
    pub(crate) const fn new(values: Vec<Option<Vec<u8>>>, value_type: Option<ValueType>, cost: Cost) -> Self {
        Self { values, value_type, row_type: None, method: cost.method, traffic: cost.traffic }
    }

    /// A value for each key, in the order of the keys; `None` where the key was not published.
    pub fn values(&self) -> &[Option<Vec<u8>>] {
        &self.values
    }

    /// Like [`Answers::values`], but by value.
    pub fn into_values(self) -> Vec<Option<Vec<u8>>> {
        self.values
    }

    /// Type of the values, if the round records one. Also `None` if there was nothing to look up, so that no node was
    /// asked; [`Client::shape`](crate::Client::shape) always asks.
    pub const fn value_type(&self) -> Option<ValueType> {
        self.value_type
    }

    /// Type of the rows of numbers, if the round records one and a node was asked.
    pub const fn row_type(&self) -> Option<RowType> {
        self.row_type
    }

    /// How the values were read.
    pub const fn method(&self) -> Method {
        self.method
    }

    /// How much data was transferred. A cached hint or encoding is not counted again, nor is a download in the background.
    pub const fn traffic(&self) -> Traffic {
        self.traffic
    }
}

impl fmt::Debug for Answers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Answers").field("method", &self.method).field("traffic", &self.traffic).finish_non_exhaustive()
    }
}

/// How to read values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Mode {
    /// By a download if the round is small, or if that takes at most 1.5 times the bytes of queries for the padded number of keys. A
    /// list is downloaded only if that takes fewer bytes. Once many small calls add up to the bytes of a download, it runs in the
    /// background, and they query until it is complete. Nothing is downloaded that does not fit into
    /// [the cache](crate::ClientBuilder::cache_bytes).
    #[default]
    Auto,
    /// By private queries. A plain round refuses them.
    Pir,
    /// By downloading the whole masked encoding.
    Download,
}

/// What to request.
#[derive(Debug, PartialEq, Eq)]
enum Retrieval {
    Queries,
    QueriesWhileDownloading,
    Download,
}

/// Decides what to request, only from public numbers: the queries that this call would send, and the earlier ones in the round.
/// In a list, `parts` rounds of this shape answer each query.
///
/// A list's owner pays for its traffic, and a download in the background may never be used, so neither gets the allowance that
/// [`choose_method`] gives a download.
fn plan(shape: &Shape, parts: Option<usize>, earlier: u64, queries: u64, mode: Mode) -> Retrieval {
    let Some(table) = shape.table() else { return Retrieval::Download };
    let is_allowed = shape.downloads() == Downloads::Allowed;
    let shorter = |queries| choose_method_for_rounds(&table.plan, parts.unwrap_or(1), queries, is_allowed);
    let method = if parts.is_some() { shorter(queries) } else { choose_method(&table.plan, queries, is_allowed) };
    match mode {
        Mode::Download => Retrieval::Download,
        Mode::Auto if method == PirMethod::Download => Retrieval::Download,
        Mode::Auto if shorter(earlier + queries) == PirMethod::Download => Retrieval::QueriesWhileDownloading,
        Mode::Auto | Mode::Pir => Retrieval::Queries,
    }
}

#[cfg(test)]
mod tests;
