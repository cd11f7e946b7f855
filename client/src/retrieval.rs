//! Looks up values without revealing the keys.
//!
//! Everything that a node can observe of a lookup (the number, size and order of requests) is decided before the first
//! answer arrives, from the round's public shape and either the padded number of keys or a fixed number of lookups. An
//! absent key triggers no further request. Only a node that fails or disagrees does, and that is found out without the
//! keys: by digests, and by comparing encrypted answers.

mod agreement;
mod cache;
mod download;
mod electorate;
mod lists;
mod lookups;
mod queries;
mod shape;
mod transfer;

use std::{fmt, sync::Arc};

pub(crate) use cache::{CachedRound, RoundCache};
pub(crate) use download::download_when_ready;
pub(crate) use lists::choose_list;
pub use lookups::GetMany;
pub(crate) use lookups::{check_room_for_keys, get_from_parts};
pub use shape::Shape;
pub(crate) use shape::inconsistent;
use silhouette_pir::{Method as PirMethod, choose_method, okvs::Encoding};
use silhouette_proto::v1;
pub(crate) use transfer::compute;

use crate::{Agreement, Client, Downloads, Error, Progress, RoundName, RoundUid, ValueType, network::Network};

/// A round's public description, from the cache or from the cluster.
pub(crate) async fn describe(
    network: &Arc<Network>,
    cache: &RoundCache,
    agreement: Agreement,
    round: &RoundName,
) -> Result<Shape, Error> {
    Ok(lookups::describe(network, cache, agreement, round).await?.shape)
}

/// A round's description exactly as a node sends it, for a manifest.
pub(crate) async fn describe_for_manifest(client: &Client, round: RoundUid) -> Result<v1::Shape, Error> {
    let request = agreement::request_for(&round.into());
    let shape = agreement::ask(&client.network, client.agreement(), &request, |response| Ok(response.shape)).await?;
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
    match transfer::fetch_encoding(&client.network, client.agreement(), &shape, &mut report).await? {
        download::Download::Table(encoding) => Ok(encoding),
        download::Download::Plain(_) => {
            Err(Error::inconsistent("the round's description", "it says that the round is plain"))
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
    /// Number of queries sent, including dummies. Retries are not counted.
    pub queries: u64,
    /// Bytes of queries. With [`Agreement::Majority`], a query and its answer count once for each node of a majority.
    pub bytes_sent: u64,
    /// Bytes of answers, hint and encoding.
    pub bytes_received: u64,
}

/// The result of lookups.
#[derive(Clone, PartialEq, Eq)]
pub struct Answers {
    values: Vec<Option<Vec<u8>>>,
    value_type: Option<ValueType>,
    method: Method,
    traffic: Traffic,
}

impl Answers {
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

    /// The same lookups, with the values that were found in the buckets of a hashed list.
    pub(crate) fn with_values(self, values: Vec<Option<Vec<u8>>>, value_type: Option<ValueType>) -> Self {
        Self { values, value_type, ..self }
    }

    /// How the values were read.
    pub const fn method(&self) -> Method {
        self.method
    }

    /// How much data was transferred. A cached hint or encoding is not counted again.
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
    /// Whichever takes fewer bytes, given the round's shape and the padded number of keys. Earlier lookups in the same
    /// round count as well, so many small calls end in one download where that is cheaper.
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
    Queries { lookups: u64 },
    Download,
}

/// Decides what to request, only from public numbers and the padded number of keys, or from `exactly` instead of the
/// latter. `earlier` queries were sent in this round before, and each lookup sends `copies` more.
fn plan(shape: &Shape, earlier: u64, copies: u64, keys: u64, exactly: Option<u32>, mode: Mode) -> Retrieval {
    let Some(table) = shape.table() else { return Retrieval::Download };
    let lookups = exactly.map_or_else(|| table.padded_lookups(keys), u64::from);
    let method = match mode {
        Mode::Auto => choose_method(&table.plan, earlier + copies * lookups, shape.downloads() == Downloads::Allowed),
        Mode::Pir => PirMethod::Queries,
        Mode::Download => PirMethod::Download,
    };
    match method {
        PirMethod::Queries => Retrieval::Queries { lookups },
        PirMethod::Download => Retrieval::Download,
    }
}

#[cfg(test)]
mod tests;
