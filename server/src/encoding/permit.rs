//! A job's or a table's claim to a part of the [pool](super::pool), which ends when it is dropped.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use tokio::sync::{Notify, OwnedSemaphorePermit};

/// The bytes of the pool that are claimed.
#[derive(Default)]
pub(super) struct Usage {
    bytes: AtomicU64,
    /// Wakes the job whose turn it is, whenever it might find room.
    pub(super) changed: Notify,
}

impl Usage {
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::SeqCst)
    }

    /// Claims bytes, whether or not they are free.
    pub(super) fn claim(self: &Arc<Self>, bytes: u64) -> Permit {
        self.bytes.fetch_add(bytes, Ordering::SeqCst);
        Permit::Pooled { usage: Arc::clone(self), bytes }
    }

    fn release(&self, bytes: u64) {
        self.bytes.fetch_sub(bytes, Ordering::SeqCst);
        self.changed.notify_one();
    }
}

pub(super) enum Permit {
    /// Of the memory for small jobs, in bytes.
    Small(OwnedSemaphorePermit),
    Pooled {
        usage: Arc<Usage>,
        bytes: u64,
    },
    /// For a table that has been cached, and therefore carries its claim itself.
    OfCache,
}

impl Permit {
    /// Gives back all but the memory of a job's result.
    pub(super) fn shrink_to(&mut self, kept: u64) {
        match self {
            Self::Small(permit) => drop(permit.split(permit.num_permits().saturating_sub(kept as usize))),
            Self::Pooled { usage, bytes } => {
                usage.release(bytes.saturating_sub(kept));
                *bytes = kept.min(*bytes);
            }
            Self::OfCache => {}
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}
