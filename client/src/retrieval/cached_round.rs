//! What a client keeps of one round or list: its description, and its hint or its encoding.

use std::{
    fmt, iter,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use silhouette_pir::{Decryptor, Encryptor};
use tokio::sync::OnceCell;

use super::{Shape, download::Download, slot::Slot};
use crate::Downloads;

/// A hint and the public matrix, which is as long as a query, take about this many times their packed size in memory.
const EXPANSION: u64 = 4;

/// Cached data of one round. A Ready round never changes, so the data cannot become outdated.
pub(crate) struct CachedRound {
    pub(crate) shape: Shape,
    /// What a server has last said about downloads. An owner may open or close them at any time.
    allows_downloads: AtomicBool,
    /// Whether a majority gave this description. Clones of a client share the cache, but may differ in whom they trust.
    pub(super) is_agreed: AtomicBool,
    /// Created from the description for the first query. It holds only the public matrix.
    pub(super) encryptor: OnceCell<Encryptor>,
    /// Created from the hint, which is fetched while the first query is under way.
    pub(super) decryptor: Slot<Decryptor>,
    /// Downloaded when it is first needed.
    pub(super) encoding: Slot<Download>,
    /// Queries since the last attempt at a download, including dummies and the copies for a majority.
    pub(super) queries: AtomicU64,
    /// The other parts, if this round carries the manifest of a list. So a list takes one place in the cache.
    others: Vec<Arc<Self>>,
}

impl CachedRound {
    /// A round, or the last part of a list with these other parts.
    pub(super) fn new(shape: &Shape, others: &[Shape]) -> Arc<Self> {
        Self::with(shape, Slot::default(), others.iter().map(|shape| Self::new(shape, &[])).collect())
    }

    fn with(shape: &Shape, encoding: Slot<Download>, others: Vec<Arc<Self>>) -> Arc<Self> {
        Arc::new(Self {
            shape: *shape,
            allows_downloads: AtomicBool::new(shape.downloads() == Downloads::Allowed),
            is_agreed: AtomicBool::new(false),
            encryptor: OnceCell::new(),
            decryptor: Slot::default(),
            encoding,
            queries: AtomicU64::new(0),
            others,
        })
    }

    /// The same with only the downloads that are complete. It takes no lock, and leaves all tasks behind.
    pub(super) fn for_forked_process(&self) -> Arc<Self> {
        let others = self.others.iter().map(|part| part.for_forked_process()).collect();
        Self::with(&self.shape, self.encoding.without_transfer(), others)
    }

    /// Records what another description of the same data says about downloads.
    pub(super) fn note_downloads(&self, latest: &Shape) {
        self.allows_downloads.store(latest.downloads() == Downloads::Allowed, Ordering::Relaxed);
    }

    /// Its description, with what a server has last said about downloads.
    pub(crate) fn latest_shape(&self) -> Shape {
        self.shape.with_downloads(self.allows_downloads.load(Ordering::Relaxed))
    }

    /// All parts of the list that this round ends, in order.
    pub(crate) fn parts(self: &Arc<Self>) -> impl Iterator<Item = &Arc<Self>> {
        self.others.iter().chain(iter::once(self))
    }

    /// Whether its data may be used for a list with these descriptions of its parts.
    pub(super) fn has_parts(self: &Arc<Self>, shapes: &[Shape]) -> bool {
        self.others.len() + 1 == shapes.len()
            && self.parts().zip(shapes).all(|(part, shape)| part.shape.has_data_of(shape))
    }

    /// Whether all parts are downloaded, so that lookups need no server.
    pub(crate) fn is_downloaded(self: &Arc<Self>) -> bool {
        self.parts().all(|part| part.encoding.get().is_some())
    }

    /// The size of a download of all parts.
    pub(super) fn download_bytes(self: &Arc<Self>) -> u64 {
        self.parts().map(|part| part.shape.encoding_bytes()).fold(0, u64::saturating_add)
    }

    /// What a server reads to answer one query in all parts.
    pub(crate) fn matrix_bytes(self: &Arc<Self>) -> u64 {
        self.parts().filter_map(|part| Some(part.shape.table()?.plan.matrix_bytes())).fold(0, u64::saturating_add)
    }

    /// The memory of all parts, including what is on its way.
    pub(super) fn bytes(self: &Arc<Self>) -> u64 {
        let of_part = |part: &Arc<Self>| {
            let reader = if part.decryptor.is_taken() { part.shape.hint_bytes() + part.shape.query_bytes() } else { 0 };
            let encoding = if part.encoding.is_taken() { part.shape.encoding_bytes() } else { 0 };
            encoding.saturating_add(EXPANSION * reader)
        };
        self.parts().map(of_part).fold(0, u64::saturating_add)
    }
}

impl fmt::Debug for CachedRound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CachedRound").field("shape", &self.shape).finish_non_exhaustive()
    }
}
