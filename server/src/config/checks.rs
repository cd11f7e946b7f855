//! Checks the values of a configuration, one by one and in combination. All errors are reported at once, each with its
//! source.

use std::{
    fmt::Display,
    net::{IpAddr, SocketAddr},
    ops::RangeInclusive,
    path::Path,
    time::Duration,
};

use silhouette_okvs::{MAX_CAPACITY, MAX_VALUE_BYTES};
use silhouette_pir::MAX_QUERY_BYTES;
use silhouette_tls::series_pattern;
use tracing_subscriber::EnvFilter;

use super::{
    Configuration, EffectiveConfiguration, LimitsSection, MAX_MIRROR_PATTERNS, Origin, Origins, Problem, WebSection,
    lowering::MIN_TRANSFER_BYTES,
};
use crate::state::{Limits, MAX_CHUNK_BYTES, MAX_MS};

/// The errors in a configuration; `dev` is `--dev`.
pub(super) fn problems(effective: &EffectiveConfiguration, dev: bool) -> Vec<Problem> {
    let EffectiveConfiguration { configuration, origins, is_mirror } = effective;
    let mut checks = Checks { origins, problems: Vec::new() };
    check_service(configuration, &mut checks);
    if *is_mirror {
        check_mirror(configuration, &mut checks);
    } else {
        check_node(configuration, &mut checks);
    }
    check_addresses(configuration, dev, *is_mirror, &mut checks);
    check_web(&configuration.web, &mut checks);
    check_public_downloads(configuration, &mut checks);
    check_limits(&configuration.limits, &mut checks);
    check_raft(configuration, &mut checks);
    check_rounds(&configuration.rounds, &mut checks);
    checks.problems
}

/// Range of recurring waits. Shorter ones would keep a core busy.
const PERIODS: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_hours(24);

/// The errors found so far.
struct Checks<'a> {
    origins: &'a Origins,
    problems: Vec<Problem>,
}

impl Checks<'_> {
    /// Adds an error unless `holds`. `requirement` says what is required of the first of `paths`; the others are keys
    /// that it depends on.
    fn require<const N: usize>(&mut self, holds: bool, paths: [&str; N], requirement: impl Display) {
        if !holds {
            // Blame the first key that was set explicitly: the defaults are consistent with each other.
            let origins = paths.iter().map(|path| self.origins.of(path));
            let origin = origins.max_by_key(|origin| **origin != Origin::Default).unwrap_or(&Origin::Default).clone();
            let sentence = format!("`{}` {requirement}", paths.first().unwrap_or(&""));
            self.problems.push(Problem::Invalid { origin, sentence });
        }
    }

    /// Requires a value to be within a range; `show` formats the bounds as the file would.
    fn within<T: PartialOrd, S: Display>(
        &mut self,
        path: &str,
        value: &T,
        range: &RangeInclusive<T>,
        show: impl Fn(&T) -> S,
    ) {
        let requirement = format!("must be {} to {}, not {}", show(range.start()), show(range.end()), show(value));
        self.require(range.contains(value), [path], requirement);
    }

    fn number_within(&mut self, path: &str, value: impl TryInto<u64>, range: RangeInclusive<u64>) {
        // No number in the configuration has more than 64 bits.
        self.within(path, &value.try_into().unwrap_or(u64::MAX), &range, |number| *number);
    }

    fn duration_within(&mut self, path: &str, duration: Duration, range: &RangeInclusive<Duration>) {
        self.within(path, &duration, range, |duration| humantime::format_duration(*duration));
    }
}

/// One of a node's addresses.
struct Listener<'a> {
    section: &'static str,
    addr: SocketAddr,
    advertise: Option<&'a str>,
}

fn check_node(Configuration { storage, mirror, .. }: &Configuration, checks: &mut Checks<'_>) {
    match &storage.data_dir {
        None => checks.require(false, ["storage.data_dir"], "is required: set --data-dir DIR"),
        Some(path) => checks.require(path != Path::new(""), ["storage.data_dir"], "must not be empty"),
    }
    for (key, list) in [
        ("mirror.of", &mirror.of),
        ("mirror.series", &mirror.series),
        ("mirror.public_series", &mirror.public_series),
        ("mirror.rounds", &mirror.rounds),
    ] {
        checks.require(list.is_empty(), [key], "must be empty for a node; run silhouette-server mirror");
    }
}

fn check_mirror(Configuration { mirror, tls, .. }: &Configuration, checks: &mut Checks<'_>) {
    checks.require(!mirror.of.is_empty(), ["mirror.of"], "is required: set --of HOST:PORT to a node's client address");
    for node in &mirror.of {
        let holds = is_reachable_address(node) && !node.contains('/');
        checks.require(holds, ["mirror.of"], format_args!("must be HOST:PORT, not {node:?}"));
    }
    checks.require(
        (1..=MAX_MIRROR_PATTERNS).contains(&(mirror.all_series().len() + mirror.rounds.len())),
        ["mirror.series", "mirror.rounds"],
        format_args!("and `mirror.rounds` must have 1 to {MAX_MIRROR_PATTERNS} entries: set --series or --rounds"),
    );
    for (key, names) in [("mirror.series", &mirror.series), ("mirror.public_series", &mirror.public_series)] {
        for problem in names.iter().filter_map(|series| series_pattern(series).err()) {
            checks.require(false, [key], format_args!("is invalid: {problem}"));
        }
    }
    checks.require(
        mirror.rounds.iter().all(|pattern| !pattern.is_empty() && !pattern.contains(char::is_whitespace)),
        ["mirror.rounds"],
        "must be patterns such as levels-*, without spaces and separated by commas",
    );
    checks.require(
        mirror.token_file.is_none() || tls.directory.is_some(),
        ["mirror.token_file"],
        "would be sent in plaintext: set --tls-dir",
    );
    checks.duration_within("mirror.interval", mirror.interval, &PERIODS);
    checks.duration_within("mirror.call_timeout", mirror.call_timeout, &PERIODS);
    checks.require(
        mirror.contact_timeouts().default > mirror.interval.saturating_mul(2),
        ["mirror.contact_timeout", "mirror.interval"],
        "must be more than twice `mirror.interval`",
    );
}

fn check_public_downloads(Configuration { retrieval, mirror, .. }: &Configuration, checks: &mut Checks<'_>) {
    for series in &retrieval.public_downloads {
        match series_pattern(series) {
            Err(problem) => {
                checks.require(false, ["retrieval.public_downloads"], format_args!("is invalid: {problem}"));
            }
            // Without public series, a grant in access.yaml may make it public at any time.
            Ok(_) => checks.require(
                mirror.public_series.is_empty() || mirror.public_series.contains(series),
                ["retrieval.public_downloads"],
                format_args!("names {series}, which is not public: add it to --public-series"),
            ),
        }
    }
}

fn check_addresses(configuration: &Configuration, dev: bool, is_mirror: bool, checks: &mut Checks<'_>) {
    let Configuration { client, peer, http, web, insecure, tls, .. } = configuration;
    checks.require(
        !(*insecure && tls.directory.is_some()),
        ["insecure", "tls.directory"],
        "contradicts `tls.directory`: to let callers move to TLS, write `plaintext: accepted` into its access.yaml",
    );
    checks.duration_within("tls.reload_interval", tls.reload_interval, &PERIODS);
    let exposed = *insecure || tls.directory.is_some();
    let mut listeners = vec![
        Listener { section: "client", addr: client.addr, advertise: client.advertise_addr.as_deref() },
        Listener { section: "peer", addr: peer.addr, advertise: peer.advertise_addr.as_deref() },
        Listener { section: "http", addr: http.addr, advertise: http.advertise_addr.as_deref() },
    ];
    if is_mirror {
        listeners.retain(|listener| listener.section != "peer");
    } else {
        for listener in &listeners {
            listener.check_advertised(checks);
        }
    }
    // No member tells others about this one.
    listeners.extend(web.addr.map(|addr| Listener { section: "web", addr, advertise: None }));
    for (index, listener) in listeners.iter().enumerate() {
        listener.check_exposure(exposed, dev, checks);
        for other in &listeners[..index] {
            let (path, other_path) = (listener.path(), other.path());
            checks.require(
                listener.addr != other.addr || listener.addr.port() == 0,
                [path.as_str(), other_path.as_str()],
                format_args!("must differ from `{other_path}`, {}", other.addr),
            );
        }
    }
}

impl Listener<'_> {
    fn path(&self) -> String {
        format!("{}.addr", self.section)
    }

    fn check_exposure(&self, allowed: bool, dev: bool, checks: &mut Checks<'_>) {
        let Self { addr, .. } = self;
        let requirement = if dev {
            format!("must be a loopback address, not {addr}: --dev works on one machine only")
        } else {
            format!(
                "must be a loopback address, not {addr}: nothing is encrypted or authenticated; use --tls-dir, or \
                 --insecure on a trusted network"
            )
        };
        checks.require(addr.ip().is_loopback() || (allowed && !dev), [self.path().as_str(), "insecure"], requirement);
    }

    fn check_advertised(&self, checks: &mut Checks<'_>) {
        let Self { section, addr, advertise } = self;
        match advertise {
            Some(advertise) => checks.require(
                is_reachable_address(advertise),
                [format!("{section}.advertise_addr").as_str()],
                format_args!("must be HOST:PORT that others can reach, not {advertise:?} (--advertise-{section}-addr)"),
            ),
            None => checks.require(
                !addr.ip().is_unspecified(),
                [self.path().as_str()],
                format_args!("is {addr}, which others cannot reach: set --advertise-{section}-addr HOST:PORT"),
            ),
        }
    }
}

fn is_reachable_address(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        let is_unspecified = host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_unspecified());
        let is_host = !host.is_empty() && !host.contains(char::is_whitespace) && !is_unspecified;
        is_host && port.parse::<u16>().is_ok_and(|port| port > 0)
    })
}

fn check_web(web: &WebSection, checks: &mut Checks<'_>) {
    checks.duration_within("web.call_timeout", web.call_timeout, &PERIODS);
    checks.duration_within("web.idle_timeout", web.idle_timeout, &PERIODS);
    let malformed = web.origins.iter().find(|origin| *origin != "*" && !is_origin(origin));
    match (malformed, web.addr, web.origins.is_empty()) {
        (Some(origin), ..) => checks.require(
            false,
            ["web.origins"],
            format_args!(
                "must be origins as browsers send them, such as https://app.example or http://localhost:8000: in lower \
                 case, without a path, a final slash, a wildcard or a default port; {origin:?} is not one"
            ),
        ),
        (_, None, false) => checks.require(false, ["web.origins"], "needs an address to listen on: set --web-addr"),
        _ => {}
    }
}

fn is_origin(text: &str) -> bool {
    let Some((scheme, host)) = text.split_once("://") else { return false };
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_.:[]".contains(c);
    let has_default_port =
        matches!((scheme, host.rsplit_once(':')), ("http", Some((_, "80"))) | ("https", Some((_, "443"))));
    [scheme, host].iter().all(|part| !part.is_empty() && part.chars().all(is_allowed)) && !has_default_port
}

/// With more jitter, some connections would be closed almost as soon as they are made.
const MAX_JITTER_PERCENT: u64 = 90;

/// Space in a request for everything except its chunk, batch or query: the round's and the worker's names, digests, and
/// framing.
const ENVELOPE_BYTES: u64 = 4 << 10;

/// The longest valid request: the longest query of any round, or the longest chunk that a cluster may allow, which
/// is as long as the longest batch.
pub(crate) const MAX_REQUEST_BYTES: u64 =
    if MAX_QUERY_BYTES > MAX_CHUNK_BYTES { MAX_QUERY_BYTES } else { MAX_CHUNK_BYTES } + ENVELOPE_BYTES;

fn check_limits(limits: &LimitsSection, checks: &mut Checks<'_>) {
    checks.duration_within("limits.handshake_timeout", limits.handshake_timeout, &PERIODS);
    checks.duration_within("limits.connection_age", limits.connection_age, &PERIODS);
    let jitter = limits.connection_age_jitter_percent;
    checks.number_within("limits.connection_age_jitter_percent", jitter, 0..=MAX_JITTER_PERCENT);
    // Parts of hints and encodings are responses, which this limit does not cover.
    checks.number_within("limits.message_bytes", limits.message_bytes.get(), MAX_REQUEST_BYTES..=u32::MAX.into());
    checks.number_within("limits.transfer_bytes", limits.transfer_bytes.get(), MIN_TRANSFER_BYTES..=u32::MAX.into());
    checks.duration_within("limits.request_timeout", limits.request_timeout, &PERIODS);
    checks.duration_within("limits.send_timeout", limits.send_timeout, &PERIODS);
}

/// Shorter ticks keep a core busy; with longer ones, a cluster that lost its leader would wait for minutes.
const TICKS: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_mins(1);

/// Maximum ticks of an election timeout. More would add no precision.
const MAX_ELECTION_TICKS: u64 = 10_000;

fn check_raft(configuration: &Configuration, checks: &mut Checks<'_>) {
    let Configuration { raft, readiness, liveness, .. } = configuration;
    checks.duration_within("raft.tick", raft.tick, &TICKS);
    checks.number_within("raft.heartbeat_ticks", raft.heartbeat_ticks, 1..=MAX_ELECTION_TICKS);
    checks.number_within("raft.election_ticks", raft.election_ticks, 1..=MAX_ELECTION_TICKS);
    checks.require(
        raft.election_ticks > raft.heartbeat_ticks,
        ["raft.election_ticks", "raft.heartbeat_ticks"],
        "must be more than `raft.heartbeat_ticks`",
    );
    checks.require(raft.compact_bytes > 0, ["raft.compact_bytes"], "must not be 0");
    checks.require(
        raft.keep_entries < raft.compact_entries,
        ["raft.keep_entries", "raft.compact_entries"],
        "must be less than `raft.compact_entries`",
    );
    for (path, duration) in [
        ("raft.snapshot_idle", raft.snapshot_idle),
        ("raft.read_timeout", raft.read_timeout),
        ("raft.connect_timeout", raft.connect_timeout),
        ("raft.retry_pause", raft.retry_pause),
        ("readiness.apply_lag", readiness.apply_lag),
        ("readiness.interval", readiness.interval),
        ("readiness.disk_interval", readiness.disk_interval),
    ] {
        checks.duration_within(path, duration, &PERIODS);
    }
    let heartbeat = u32::try_from(raft.heartbeat_ticks).ok().and_then(|ticks| raft.tick.checked_mul(ticks));
    checks.require(
        heartbeat.is_none_or(|heartbeat| readiness.leader_silence > heartbeat),
        ["readiness.leader_silence", "raft.tick", "raft.heartbeat_ticks"],
        "must be more than the time between heartbeats, `raft.tick` times `raft.heartbeat_ticks`",
    );
    checks.require(liveness.stall > raft.tick, ["liveness.stall", "raft.tick"], "must be more than `raft.tick`");
}

/// More threads than any machine has cores.
const MAX_THREADS: u64 = 1_024;

fn check_rounds(limits: &Limits, checks: &mut Checks<'_>) {
    checks.number_within("rounds.max_pairs", limits.max_pairs, 1..=MAX_CAPACITY);
    checks.number_within("rounds.max_value_bytes", limits.max_value_bytes, 1..=MAX_VALUE_BYTES.into());
    checks.number_within("rounds.max_key_bytes", limits.max_key_bytes, 1..=MAX_CHUNK_BYTES);
    checks.number_within("rounds.max_chunk_bytes", limits.max_chunk_bytes, 1..=MAX_CHUNK_BYTES);
    checks.number_within("rounds.encoding_threads", limits.encoding_threads, 1..=MAX_THREADS);
    for (path, number) in [
        ("rounds.max_rounds", limits.max_rounds.into()),
        ("rounds.max_open_rounds", limits.max_open_rounds.into()),
        ("rounds.max_workers", limits.max_workers.into()),
        ("rounds.max_bytes_per_round", limits.max_bytes_per_round),
    ] {
        checks.require(number > 0, [path], "must not be 0");
    }
    checks.require(
        limits.max_open_rounds <= limits.max_rounds,
        ["rounds.max_open_rounds", "rounds.max_rounds"],
        "must not be more than `rounds.max_rounds`",
    );
    for (path, milliseconds, least) in [
        ("rounds.default_retention_ms", limits.default_retention_ms, 1),
        ("rounds.tombstone_ms", limits.tombstone_ms, 0),
        ("rounds.staging_idle_ms", limits.staging_idle_ms, 1),
        ("rounds.reseal_wait_ms", limits.reseal_wait_ms, 1),
        ("rounds.shred_grace_ms", limits.shred_grace_ms, 0),
    ] {
        checks.number_within(path, milliseconds, least..=MAX_MS);
    }
}

/// Waiting chunks take up memory.
const MAX_WINDOW_CHUNKS: u64 = 1_024;

/// A part must fit into a message that every gRPC library accepts by default, 4 MiB.
const MAX_PART_BYTES: u64 = 2 << 20;

/// Queries that are answered in one pass must fit into registers and cache.
const MAX_BATCH_QUERIES: u64 = 64;

/// Waiting queries take up memory, and are answered late.
const MAX_WAITING_QUERIES: u64 = 1 << 20;

fn check_service(configuration: &Configuration, checks: &mut Checks<'_>) {
    let Configuration { name, memory, encoding, publishing, retrieval, log, .. } = configuration;
    checks.require(
        name.as_deref().is_none_or(is_name),
        ["name"],
        "must be 1 to 128 characters without spaces or control characters",
    );
    checks.require(memory.budget_bytes != Some(0), ["memory.budget_bytes"], "must not be 0");
    if let Some(threads) = encoding.threads {
        checks.number_within("encoding.threads", threads, 1..=MAX_THREADS);
    }
    checks.duration_within("encoding.rehash_interval", encoding.rehash_interval, &PERIODS);
    if let Some(threads) = retrieval.query_threads {
        checks.number_within("retrieval.query_threads", threads, 1..=MAX_THREADS);
    }
    checks.number_within("retrieval.part_bytes", retrieval.part_bytes, 1..=MAX_PART_BYTES);
    checks.number_within("retrieval.batch_queries", retrieval.batch_queries, 1..=MAX_BATCH_QUERIES);
    checks.number_within("retrieval.waiting_queries", retrieval.waiting_queries, 1..=MAX_WAITING_QUERIES);
    checks.require(
        (1..=retrieval.waiting_queries).contains(&retrieval.waiting_queries_per_connection),
        ["retrieval.waiting_queries_per_connection", "retrieval.waiting_queries"],
        "must be 1 to `retrieval.waiting_queries`",
    );
    checks.require(
        retrieval.waiting_bytes as u64 >= MAX_QUERY_BYTES,
        ["retrieval.waiting_bytes"],
        format_args!("must be at least {MAX_QUERY_BYTES}, the longest query"),
    );
    checks.duration_within("retrieval.waiting_time", retrieval.waiting_time, &PERIODS);
    checks.number_within("publishing.window_chunks", publishing.window_chunks, 1..=MAX_WINDOW_CHUNKS);
    checks.require(
        EnvFilter::try_new(&log.level).is_ok(),
        ["log.level"],
        format_args!(
            "must be a level or a filter such as info,silhouette_server::consensus=debug, not {:?}",
            log.level
        ),
    );
}

/// Whether a name is readable and fits on one line of a log.
pub(super) fn is_name(name: &str) -> bool {
    (1..=128).contains(&name.len()) && !name.contains(|c: char| c.is_whitespace() || c.is_control())
}

#[cfg(test)]
mod tests;
