//! Limits connections and calls, so that no client can use up a node's memory, connections or CPU time.
//!
//! ```text
//!  listener ──> Acceptor ──────> Connection ──> CallLimits ──────────────────────────> services
//!               connections      age            calls per second, concurrent calls
//! ```
//!
//! An [`Acceptor`](connections::Acceptor) limits the connections to an address, and [`CallLimits`] the calls of
//! clients. Each refused call gets an error reason that identifies the configuration key of the limit. Two
//! kinds of calls are exempt from the general limits: administrators' calls have a limit of their own, so that an
//! overloaded node can still be inspected, and calls that another member forwards have already been counted by that
//! member.

pub(crate) mod connections;

use std::{
    net::{IpAddr, Ipv6Addr},
    num::NonZeroU32,
    sync::Arc,
};

use connections::Client;
pub(crate) use connections::{CallerInfo, Connection};
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter, clock::DefaultClock, state::keyed::HashMapStateStore};
use http::{HeaderMap, Request};
use prometheus_client::metrics::gauge::Gauge;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::{
    config::LimitsSection,
    error::{ApiError, NodeLimit},
    telemetry::{FORWARDED, Metrics},
};

/// The limits on a node's calls, and their current use.
#[derive(Debug)]
pub(crate) struct CallLimits {
    rates: Rates,
    calls: ConcurrencyLimit,
    publications: ConcurrencyLimit,
    watches: ConcurrencyLimit,
    downloads: ConcurrencyLimit,
    administration: ConcurrencyLimit,
    connections: u32,
}

/// A call's share of the limits that it counts towards. Dropping it releases them.
#[derive(Debug)]
#[expect(dead_code, reason = "only its drop matters")]
pub(crate) struct Permits(Vec<Permit>);

impl CallLimits {
    pub(crate) fn new(section: &LimitsSection, metrics: &Metrics) -> Self {
        let bound = |limit, size| ConcurrencyLimit::new(limit, size, metrics.limits().in_use(limit));
        Self {
            rates: Rates::new(section.requests_per_second, section.requests_per_second_per_address),
            calls: bound(NodeLimit::Calls, section.calls.get()),
            publications: bound(NodeLimit::Publications, section.publications.get()),
            watches: bound(NodeLimit::Watches, section.watches.get()),
            downloads: bound(NodeLimit::Downloads, section.downloads.get()),
            administration: bound(NodeLimit::AdministrationCalls, section.administration_calls.get()),
            connections: section.connections.get(),
        }
    }

    /// Admits a call, or returns the limit that it would exceed.
    pub(crate) fn admit<B>(&self, request: &Request<B>) -> Result<Permits, ApiError> {
        self.place(
            request.uri().path(),
            request.headers(),
            request.extensions().get::<CallerInfo>().and_then(|info| info.client.as_ref()),
        )
    }

    fn place(&self, path: &str, headers: &HeaderMap, client: Option<&Client>) -> Result<Permits, ApiError> {
        let class = Class::of(path);
        if headers.contains_key(FORWARDED) && class.is_forwarded(path) {
            return Ok(Permits(Vec::new()));
        }
        let bound = match class {
            Class::Administration => return Ok(Permits(vec![self.administration.take()?])),
            Class::Publication => &self.publications,
            Class::Watch => &self.watches,
            Class::Download => &self.downloads,
            Class::Call => &self.calls,
        };
        let mut held = Vec::with_capacity(2);
        if let Some(client) = client {
            if client.one_too_many {
                return Err(ApiError::LimitReached { limit: NodeLimit::Connections, allowed: self.connections });
            }
            self.rates.take(client.address.ip())?;
            held.push(client.calls.take()?);
        }
        held.push(bound.take()?);
        Ok(Permits(held))
    }
}

/// Classes of calls, by what they cost the node and for how long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Class {
    /// A health check or an administrator's call.
    Administration,
    /// A stream on which a worker uploads chunks.
    Publication,
    /// A stream that stays open for as long as the caller likes.
    Watch,
    /// A download of a hint or an encoding, at the speed of the caller.
    Download,
    Call,
}

impl Class {
    /// The class of the method at this path.
    fn of(path: &str) -> Self {
        match path {
            "/silhouette.v1.Rounds/PublishValues" => Self::Publication,
            "/silhouette.v1.Rounds/WatchRound"
            | "/grpc.health.v1.Health/Watch"
            | "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"
            | "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo" => Self::Watch,
            "/silhouette.v1.Retrieval/GetHint" | "/silhouette.v1.Retrieval/DownloadEncoding" => Self::Download,
            // Expensive, since it hashes the whole state.
            "/silhouette.v1.Cluster/InspectState" => Self::Call,
            "/grpc.health.v1.Health/Check" | "/grpc.health.v1.Health/List" => Self::Administration,
            path if path.starts_with("/silhouette.v1.Cluster/") => Self::Administration,
            _ => Self::Call,
        }
    }

    /// Whether members forward such calls to their leader: writes and administrators' calls. Watches and lookups are
    /// answered by the member that receives them.
    fn is_forwarded(self, path: &str) -> bool {
        let is_of = |service| path.strip_prefix(service).is_some_and(|rest| rest.starts_with('/'));
        self != Self::Watch && (is_of("/silhouette.v1.Rounds") || is_of("/silhouette.v1.Cluster"))
    }
}

/// A limit on concurrent use.
#[derive(Debug, Clone)]
struct ConcurrencyLimit {
    limit: NodeLimit,
    size: u32,
    free: Arc<Semaphore>,
    in_use: Gauge,
}

/// One unit of a limit, released when it is dropped.
#[derive(Debug)]
struct Permit {
    _permit: OwnedSemaphorePermit,
    in_use: Gauge,
}

impl ConcurrencyLimit {
    /// Allows `size` concurrent uses, and reports the current number to `in_use`.
    fn new(limit: NodeLimit, size: u32, in_use: Gauge) -> Self {
        Self { limit, size, free: Arc::new(Semaphore::new(size as usize)), in_use }
    }

    /// Acquires a permit, or fails at once if none is free.
    fn take(&self) -> Result<Permit, ApiError> {
        let refused = ApiError::LimitReached { limit: self.limit, allowed: self.size };
        let permit = Arc::clone(&self.free).try_acquire_owned().map_err(|_| refused)?;
        self.in_use.inc();
        Ok(Permit { _permit: permit, in_use: self.in_use.clone() })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.in_use.dec();
    }
}

/// Once more addresses than this are remembered, those that have not called recently are forgotten.
const REMEMBERED_ADDRESSES: usize = 4_096;

/// Limits on calls per second, in total and per address. A burst may use up a full second's allowance at once.
#[derive(Debug)]
struct Rates {
    all: DefaultDirectRateLimiter,
    allowed: NonZeroU32,
    each: RateLimiter<IpAddr, HashMapStateStore<IpAddr>, DefaultClock>,
    allowed_each: NonZeroU32,
}

impl Rates {
    /// Allows `allowed` calls per second in total, and `allowed_each` from each address.
    fn new(allowed: NonZeroU32, allowed_each: NonZeroU32) -> Self {
        Self {
            all: RateLimiter::direct(Quota::per_second(allowed)),
            allowed,
            each: RateLimiter::hashmap(Quota::per_second(allowed_each)),
            allowed_each,
        }
    }

    /// Counts a call, or refuses it. A call that exceeds its address's limit does not count towards the total.
    fn take(&self, address: IpAddr) -> Result<(), ApiError> {
        if self.each.len() > REMEMBERED_ADDRESSES {
            self.each.retain_recent();
        }
        if self.each.check_key(&caller_of(address)).is_err() {
            let allowed = self.allowed_each.get();
            return Err(ApiError::LimitReached { limit: NodeLimit::RequestsOfAddress, allowed });
        }
        if self.all.check().is_err() {
            return Err(ApiError::LimitReached { limit: NodeLimit::Requests, allowed: self.allowed.get() });
        }
        Ok(())
    }
}

/// The address that a call is counted for. For IPv6 it is the /64 network, since every caller has at least that many
/// addresses.
fn caller_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() >> 64 << 64)),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod class_tests {
    use silhouette_proto::FILE_DESCRIPTOR_SET;

    use super::*;

    #[test]
    fn every_stream_of_the_interface_has_a_class_of_its_own() {
        use prost::Message as _;
        let files =
            prost_types::FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("the descriptors read back").file;
        let mut streams = 0;
        for file in &files {
            for service in file.service.iter().filter(|service| service.name() != "Raft") {
                for method in &service.method {
                    let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                    let lasts = method.client_streaming() || method.server_streaming();
                    let class = Class::of(&path);
                    assert_eq!(lasts, !matches!(class, Class::Call | Class::Administration), "{path} is {class:?}");
                    streams += usize::from(lasts);
                }
            }
        }
        assert!(streams >= 4, "{streams}");
    }

    #[test]
    fn only_status_calls_are_exempt_from_limits() {
        for path in ["/grpc.health.v1.Health/Check", "/silhouette.v1.Cluster/GetStatus", "/silhouette.v1.Cluster/Join"]
        {
            assert_eq!(Class::of(path), Class::Administration, "{path}");
        }
        for path in ["/silhouette.v1.Cluster/InspectState", "/silhouette.v1.Rounds/ListRounds", "/made/up", ""] {
            assert_eq!(Class::of(path), Class::Call, "{path}");
        }
    }
}

#[cfg(test)]
mod bound_tests {
    use super::*;

    #[test]
    fn a_call_beyond_the_limit_is_refused_until_a_slot_is_freed() {
        let in_use = Gauge::default();
        let bound = ConcurrencyLimit::new(NodeLimit::Watches, 2, in_use.clone());
        let first = bound.take().expect("two are free");
        let second = bound.take().expect("one is free");
        assert_eq!(bound.take().err(), Some(ApiError::LimitReached { limit: NodeLimit::Watches, allowed: 2 }));
        assert_eq!(in_use.get(), 2);
        drop(first);
        assert_eq!(in_use.get(), 1);
        let third = bound.take().expect("one is free again");
        drop((second, third));
        assert_eq!(in_use.get(), 0);
    }
}

#[cfg(test)]
mod rate_tests {
    use super::*;

    fn rates(all: u32, each: u32) -> Rates {
        let number = |number| NonZeroU32::new(number).expect("it is not zero");
        Rates::new(number(all), number(each))
    }

    fn address(text: &str) -> IpAddr {
        text.parse().expect("an address")
    }

    /// How many calls in a row are accepted, and why the next one is not. A slow machine accepts more, since time
    /// passes.
    fn taken(rates: &Rates, addresses: &[&str]) -> (usize, ApiError) {
        let calls = addresses.iter().cycle().take(1_000_000).map(|caller| rates.take(address(caller)));
        let refused = calls.enumerate().find_map(|(taken, call)| Some((taken, call.err()?)));
        refused.expect("a million calls are more than are allowed")
    }

    #[test]
    fn each_address_has_its_own_call_limit() {
        let rates = rates(1_000_000, 3);
        let refused = ApiError::LimitReached { limit: NodeLimit::RequestsOfAddress, allowed: 3 };
        for caller in ["192.0.2.1", "192.0.2.2"] {
            let (calls, refusal) = taken(&rates, &[caller]);
            assert!(calls >= 3, "{caller}: {calls}");
            assert_eq!(refusal, refused);
        }
    }

    #[test]
    fn all_addresses_share_a_total_call_limit() {
        let (calls, refusal) = taken(&rates(5, 1_000_000), &["192.0.2.1", "192.0.2.2"]);
        assert!(calls >= 5, "{calls}");
        assert_eq!(refusal, ApiError::LimitReached { limit: NodeLimit::Requests, allowed: 5 });
    }

    #[test]
    fn an_ipv6_network_is_one_caller_and_a_mapped_address_is_what_it_maps() {
        assert_eq!(caller_of(address("2001:db8::1")), caller_of(address("2001:db8::ffff:1:2:3")));
        assert_ne!(caller_of(address("2001:db8::1")), caller_of(address("2001:db8:0:1::1")));
        assert_eq!(caller_of(address("::ffff:192.0.2.1")), address("192.0.2.1"));
    }
}

#[cfg(test)]
mod tests;
