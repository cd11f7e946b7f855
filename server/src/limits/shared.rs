//! A limit that addresses share, so that the one that holds most is refused first.

use std::{collections::HashMap, net::IpAddr, num::NonZeroU32, sync::Arc};

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;

use super::caller_of;
use crate::{
    error::{ApiError, NodeLimit},
    telemetry::Metrics,
};

/// An address must leave one unit free for every four that it holds. So a single address, which may be a proxy with all
/// visitors behind it, can use four fifths of a limit.
const HELD_PER_FREE: u64 = 4;

/// A number of calls or bytes that addresses share.
#[derive(Debug)]
pub(super) struct SharedLimit {
    limit: NodeLimit,
    size: u32,
    held: Mutex<Holdings>,
    in_use: Gauge,
}

#[derive(Debug, Default)]
struct Holdings {
    total: u64,
    /// Only addresses that hold something.
    by_address: HashMap<IpAddr, u64>,
}

/// A part of a [`SharedLimit`], which is released when it is dropped.
#[derive(Debug)]
pub(super) struct Share {
    limit: Arc<SharedLimit>,
    address: IpAddr,
    amount: u64,
}

impl SharedLimit {
    pub(super) fn new(limit: NodeLimit, size: NonZeroU32, metrics: &Metrics) -> Arc<Self> {
        Arc::new(Self { limit, size: size.get(), held: Mutex::default(), in_use: metrics.limits().in_use(limit) })
    }

    /// Takes an amount for an address, or fails at once.
    pub(super) fn take(self: &Arc<Self>, address: IpAddr, amount: u64) -> Result<Share, ApiError> {
        let mut share = Share { limit: Arc::clone(self), address: caller_of(address), amount: 0 };
        share.grow(amount, 0)?;
        Ok(share)
    }
}

impl Share {
    /// Adds an amount, if at least `spare` remains free beside what the address must leave anyway.
    pub(super) fn grow(&mut self, amount: u64, spare: u64) -> Result<(), ApiError> {
        let limit = &*self.limit;
        let mut held = limit.held.lock();
        let own = held.by_address.get(&self.address).copied().unwrap_or_default();
        if held.total + amount + spare + own / HELD_PER_FREE > limit.size.into() {
            return Err(ApiError::LimitReached { limit: limit.limit, allowed: limit.size });
        }
        held.add(self.address, amount, &limit.in_use);
        self.amount += amount;
        Ok(())
    }

    /// Another share of the same address, even beyond the limit: for memory that is in use already.
    pub(super) fn overdraw(&self, amount: u64) -> Self {
        self.limit.held.lock().add(self.address, amount, &self.limit.in_use);
        Self { limit: Arc::clone(&self.limit), address: self.address, amount }
    }
}

impl Holdings {
    fn add(&mut self, address: IpAddr, amount: u64, in_use: &Gauge) {
        self.total += amount;
        *self.by_address.entry(address).or_default() += amount;
        in_use.inc_by(amount.cast_signed());
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut held = self.limit.held.lock();
        held.total -= self.amount;
        if let Some(own) = held.by_address.get_mut(&self.address) {
            *own -= self.amount;
            if *own == 0 {
                held.by_address.remove(&self.address);
            }
        }
        self.limit.in_use.dec_by(self.amount.cast_signed());
    }
}

#[cfg(test)]
mod tests {
    use std::iter;

    use super::*;

    fn limit(size: u32) -> Arc<SharedLimit> {
        SharedLimit::new(NodeLimit::AnonymousCalls, NonZeroU32::new(size).expect("not zero"), &Metrics::default())
    }

    fn fill(limit: &Arc<SharedLimit>, host: u8) -> Vec<Share> {
        iter::from_fn(|| limit.take([192, 0, 2, host].into(), 1).ok()).collect()
    }

    #[test]
    fn each_address_leaves_a_fifth_of_what_it_finds() {
        let limit = limit(125);
        let shares = [1, 2, 3].map(|host| fill(&limit, host));
        assert_eq!((shares.each_ref().map(Vec::len), limit.in_use.get()), ([100, 20, 4], 124));
        drop(shares);
        assert_eq!((limit.held.lock().by_address.len(), limit.in_use.get()), (0, 0));
    }

    #[test]
    fn an_overdraft_keeps_others_out_until_it_is_dropped() {
        let limit = limit(10);
        let overdraft = limit.take([192, 0, 2, 1].into(), 1).expect("it is free").overdraw(20);
        assert!(fill(&limit, 2).is_empty());
        drop(overdraft);
        assert_eq!(fill(&limit, 2).len(), 8);
    }
}
