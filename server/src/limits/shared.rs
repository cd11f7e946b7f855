//! A limit that addresses share, so that the one that holds most is refused first.

use std::{collections::HashMap, net::IpAddr, sync::Arc};

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;

use super::caller_of;
use crate::{
    config::CONNECTIONS_PER_SPARE,
    error::{ApiError, NodeLimit},
};

/// An address must leave one unit free for every four that it holds. So a single address, which may be a proxy with all
/// visitors behind it, can use four fifths of a limit.
const HELD_PER_FREE: u64 = 4;

/// A number of calls, bytes or connections that addresses share.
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
    pub(super) fn new(limit: NodeLimit, size: u32, in_use: Gauge) -> Arc<Self> {
        Arc::new(Self { limit, size, held: Mutex::default(), in_use })
    }

    /// Takes an amount for an address, or fails at once.
    pub(super) fn take(self: &Arc<Self>, address: IpAddr, amount: u64) -> Result<Share, ApiError> {
        let mut share = Share { limit: Arc::clone(self), address: caller_of(address), amount: 0 };
        share.grow(amount, 0)?;
        Ok(share)
    }

    /// Takes a connection. One address may hold the whole limit, since it may be a proxy. Others then get spare connections
    /// beyond the limit, each for as long as it holds fewer than are left.
    pub(super) fn take_connection(self: &Arc<Self>, address: IpAddr) -> Option<Share> {
        let (address, size, mut held) = (caller_of(address), u64::from(self.size), self.held.lock());
        let has_room = held.total < size || held.total + held.of(address) < size + size / CONNECTIONS_PER_SPARE;
        has_room.then(|| {
            held.add(address, 1, &self.in_use);
            Share { limit: Arc::clone(self), address, amount: 1 }
        })
    }
}

impl Share {
    /// Adds an amount, if at least `spare` remains free beside what the address must leave anyway.
    pub(super) fn grow(&mut self, amount: u64, spare: u64) -> Result<(), ApiError> {
        let limit = &*self.limit;
        let mut held = limit.held.lock();
        if !held.has_room(self.address, amount + spare, limit.size) {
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
    fn of(&self, address: IpAddr) -> u64 {
        self.by_address.get(&address).copied().unwrap_or_default()
    }

    /// Whether this amount is free, beside what the address must leave to others.
    fn has_room(&self, address: IpAddr, amount: u64, size: u32) -> bool {
        self.total + amount + self.of(address) / HELD_PER_FREE <= size.into()
    }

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
        SharedLimit::new(NodeLimit::AnonymousCalls, size, Gauge::default())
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
    fn one_address_may_hold_all_connections_and_each_further_one_half_of_the_spare_ones() {
        let limit = limit(64);
        let fill = |host| iter::from_fn(|| limit.take_connection([192, 0, 2, host].into())).collect::<Vec<_>>();
        assert_eq!([1, 2, 3, 4, 5, 6].map(fill).each_ref().map(Vec::len), [64, 4, 2, 1, 1, 0]);
        assert_eq!(limit.in_use.get(), 0);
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
