//! Limits connections and calls, so that no client can use up a node's memory, connections or CPU time.
//!
//! ```text
//!  listener ──> Acceptor ──────> CallLimits ─────────> Transfer ───────────> CallLimits ─────────> services
//!               connections      calls per second      a lookup's bytes      concurrent calls
//! ```
//!
//! An [`Acceptor`](connections::Acceptor) limits the connections to an address, and [`CallLimits`] the calls of
//! clients. Each refused call gets an error reason that identifies the configuration key of the limit. Some
//! calls are exempt from the general limits:
//!
//! - Administrators' calls and health checks each have a limit of their own, so that an overloaded node can still be
//!   inspected, and its clients can tell it from a silent one.
//! - Lookups without credentials are counted separately, so that they cannot use up what others need. Downloads without
//!   credentials have their own limits on calls and memory, so that they cannot use up what those lookups need.
//! - Calls that another member forwards have already been counted by that member.

pub(crate) mod connections;
mod download;
mod shared;
mod transfer;
mod waiting;

use std::{
    net::{IpAddr, Ipv6Addr},
    num::NonZeroU32,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use connections::Client;
pub(crate) use connections::{CallerInfo, Connection};
use download::AnonymousDownload;
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter, clock::DefaultClock, state::keyed::HashMapStateStore};
use http::{HeaderMap, Request};
use prometheus_client::metrics::gauge::Gauge;
use shared::{Share, SharedLimit};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
pub(crate) use transfer::{Transfer, discard};
pub(crate) use waiting::WaitingPermits;

use crate::{
    access::{DOWNLOAD_METHOD, EXCHANGE_METHOD, FORWARDED, WAIT_FOR_STEP_METHOD, WATCH_METHOD},
    config::{LimitsSection, RESERVED_CONNECTIONS},
    error::{ApiError, NodeLimit},
    telemetry::Metrics,
};

/// The limits on a node's calls, and their current use.
#[derive(Debug)]
pub(crate) struct CallLimits {
    rates: Rates,
    transfers: Arc<SharedLimit>,
    calls: ConcurrencyLimit,
    publications: ConcurrencyLimit,
    watches: ConcurrencyLimit,
    public_streams: ConcurrencyLimit,
    downloads: ConcurrencyLimit,
    administration: ConcurrencyLimit,
    health_checks: Arc<SharedLimit>,
    anonymous_rates: Rates,
    anonymous_transfers: Arc<SharedLimit>,
    anonymous: Arc<SharedLimit>,
    anonymous_downloads: Arc<SharedLimit>,
    send_timeout: Duration,
    connections: u32,
}

/// A call's share of the limits that it counts towards. Dropping it releases them.
#[derive(Debug, Default)]
pub(crate) struct Permits {
    of_connection: Option<Permit>,
    permit: Option<Permit>,
    share: Option<Share>,
    download: Option<AnonymousDownload>,
    waiting: Option<WaitingPermits>,
}

impl Permits {
    /// Counts a part of a lookup's response for as long as the connection holds it: towards the place of a download without
    /// credentials, and otherwise towards the transfer.
    pub(crate) fn count(&self, transfer: &Transfer, part: Bytes) -> Bytes {
        match &self.download {
            Some(download) => download.track(part),
            None => transfer.count(part),
        }
    }
}

impl CallLimits {
    pub(crate) fn new(section: &LimitsSection, metrics: &Metrics) -> Self {
        let concurrency = |limit, size| ConcurrencyLimit::new(limit, size, metrics.limits().in_use(limit));
        let shared = |limit, size| SharedLimit::new(limit, size, metrics.limits().in_use(limit));
        let rates = || Rates::new(section.requests_per_second, section.requests_per_second_per_address);
        let transfers = || shared(NodeLimit::TransferBytes, section.transfer_bytes.get());
        let health_checks = section.connections.get().max(RESERVED_CONNECTIONS);
        Self {
            rates: rates(),
            transfers: transfers(),
            calls: concurrency(NodeLimit::Calls, section.calls.get()),
            publications: concurrency(NodeLimit::Publications, section.publications.get()),
            watches: concurrency(NodeLimit::Watches, section.watches.get()),
            public_streams: concurrency(NodeLimit::PublicStreams, section.public_streams.get()),
            downloads: concurrency(NodeLimit::Downloads, section.downloads.get()),
            administration: concurrency(NodeLimit::AdministrationCalls, section.administration_calls.get()),
            // The gauge is not exported, since it would be taken for the number of connections.
            health_checks: SharedLimit::new(NodeLimit::HealthChecks, health_checks, Gauge::default()),
            anonymous_rates: rates(),
            anonymous_transfers: transfers(),
            anonymous: shared(NodeLimit::AnonymousCalls, section.anonymous_calls.get()),
            anonymous_downloads: shared(NodeLimit::AnonymousDownloads, section.anonymous_downloads.get()),
            send_timeout: section.send_timeout,
            connections: section.connections.get(),
        }
    }

    /// Admits a call, or returns the limit that it would exceed.
    pub(crate) fn admit<B>(&self, request: &Request<B>) -> Result<Permits, ApiError> {
        self.acquire(request.uri().path(), request.headers(), client_of(request))
    }

    /// Admits a health check. A client sends one when a call is slow, so they come in crowds when the node is overloaded.
    pub(crate) fn admit_health_check<B>(&self, request: &Request<B>) -> Result<Permits, ApiError> {
        Ok(Permits { share: Some(self.health_checks.take(address_of(request), 1)?), ..Permits::default() })
    }

    /// Admits a lookup whose request has yet to arrive. After that, it must be [counted as a concurrent
    /// call](Self::admit_lookup).
    pub(crate) fn begin_lookup<B>(
        &self,
        request: &Request<B>,
        is_anonymous: bool,
    ) -> Result<(Permits, Transfer), ApiError> {
        let (rates, transfers) = if is_anonymous {
            (&self.anonymous_rates, &self.anonymous_transfers)
        } else {
            (&self.rates, &self.transfers)
        };
        let mut permits = Permits::default();
        if let Some(client) = client_of(request) {
            self.count_request(client, rates)?;
            // A proxy may send the lookups of all visitors over one connection.
            permits.of_connection = (!is_anonymous).then(|| client.calls.take()).transpose()?;
        }
        Ok((permits, Transfer::begin(transfers, address_of(request))?))
    }

    /// Counts a lookup towards the limit of concurrent calls, and adds that permit to its others.
    pub(crate) fn admit_lookup<B>(
        &self,
        request: &Request<B>,
        is_anonymous: bool,
        permits: &mut Permits,
    ) -> Result<(), ApiError> {
        let path = request.uri().path();
        if !is_anonymous {
            permits.permit = Some(self.concurrency(Class::of(path)).take()?);
        } else if path == DOWNLOAD_METHOD {
            let share = self.anonymous_downloads.take(address_of(request), 1)?;
            let stalled = request.extensions().get::<CallerInfo>().map_or_default(|info| info.stalled.clone());
            permits.download = Some(AnonymousDownload::begin(share, self.send_timeout, stalled));
        } else {
            permits.share = Some(self.anonymous.take(address_of(request), 1)?);
        }
        Ok(())
    }

    fn acquire(&self, path: &str, headers: &HeaderMap, client: Option<&Client>) -> Result<Permits, ApiError> {
        let (class, mut permits) = (Class::of(path), Permits::default());
        if headers.contains_key(FORWARDED) && class.is_forwarded(path) {
            return Ok(permits);
        }
        if let Some(client) = client.filter(|_| class != Class::Administration) {
            self.count_request(client, &self.rates)?;
            permits.of_connection = Some(if class == Class::Watch { &client.watches } else { &client.calls }.take()?);
        }
        permits.permit = Some(self.concurrency(class).take()?);
        Ok(permits)
    }

    fn count_request(&self, client: &Client, rates: &Rates) -> Result<(), ApiError> {
        if client.is_extra {
            return Err(ApiError::LimitReached { limit: NodeLimit::Connections, allowed: self.connections });
        }
        rates.take(client.address.ip())
    }

    const fn concurrency(&self, class: Class) -> &ConcurrencyLimit {
        match class {
            Class::Administration => &self.administration,
            Class::Publication => &self.publications,
            Class::Watch => &self.watches,
            Class::PublicStream => &self.public_streams,
            Class::Download => &self.downloads,
            Class::Call => &self.calls,
        }
    }
}

fn address_of<B>(request: &Request<B>) -> IpAddr {
    CallerInfo::address_in(request.extensions()).ip()
}

fn client_of<B>(request: &Request<B>) -> Option<&Client> {
    request.extensions().get::<CallerInfo>()?.client.as_ref()
}

/// Classes of calls, by what they cost the node and for how long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Class {
    /// An administrator's call.
    Administration,
    /// A stream on which a worker uploads chunks.
    Publication,
    /// A stream that stays open for as long as the caller likes.
    Watch,
    /// Such a stream that needs no credentials, and so must not take the place of a worker's.
    PublicStream,
    /// A download of a hint or an encoding, at the speed of the caller.
    Download,
    Call,
}

impl Class {
    /// The class of the method at this path.
    fn of(path: &str) -> Self {
        match path {
            "/silhouette.v1.Rounds/PublishValues" => Self::Publication,
            WATCH_METHOD | WAIT_FOR_STEP_METHOD | "/silhouette.v1.Runs/WatchRun" => Self::Watch,
            "/grpc.health.v1.Health/Watch"
            | "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"
            | "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo" => Self::PublicStream,
            "/silhouette.v1.Retrieval/GetHint" | "/silhouette.v1.Retrieval/DownloadEncoding" => Self::Download,
            // Expensive, since it hashes the whole state.
            "/silhouette.v1.Cluster/InspectState" => Self::Call,
            "/grpc.health.v1.Health/List" => Self::Administration,
            path if path.starts_with("/silhouette.v1.Cluster/") => Self::Administration,
            _ => Self::Call,
        }
    }

    /// Whether members forward such calls to their leader: writes and administrators' calls. Watches and lookups are
    /// answered by the member that receives them, which forwards only the publication of an `Exchange`.
    fn is_forwarded(self, path: &str) -> bool {
        let is_of = |service| path.strip_prefix(service).is_some_and(|rest| rest.starts_with('/'));
        self != Self::Watch
            && path != EXCHANGE_METHOD
            && ["/silhouette.v1.Rounds", "/silhouette.v1.Runs", "/silhouette.v1.Cluster"].into_iter().any(is_of)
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
        let error = ApiError::LimitReached { limit: self.limit, allowed: self.size };
        let permit = Arc::clone(&self.free).try_acquire_owned().map_err(|_| error)?;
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
    per_address: RateLimiter<IpAddr, HashMapStateStore<IpAddr>, DefaultClock>,
    allowed_per_address: NonZeroU32,
}

impl Rates {
    /// Allows `allowed` calls per second in total, and `allowed_per_address` from each address.
    fn new(allowed: NonZeroU32, allowed_per_address: NonZeroU32) -> Self {
        Self {
            all: RateLimiter::direct(Quota::per_second(allowed)),
            allowed,
            per_address: RateLimiter::hashmap(Quota::per_second(allowed_per_address)),
            allowed_per_address,
        }
    }

    /// Counts a call, or refuses it. A call that exceeds its address's limit does not count towards the total.
    fn take(&self, address: IpAddr) -> Result<(), ApiError> {
        if self.per_address.len() > REMEMBERED_ADDRESSES {
            self.per_address.retain_recent();
        }
        if self.per_address.check_key(&caller_of(address)).is_err() {
            let allowed = self.allowed_per_address.get();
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
pub(crate) fn caller_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() >> 64 << 64)),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests;
