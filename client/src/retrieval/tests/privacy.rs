//! Each key gets its own verdict, and servers see the same calls, with the same sizes and at the same times, whatever that verdict is.
//!
//! Nothing in the simulated network is left to chance, so each comparison is made once, and must be exact.

use std::sync::{Arc, LazyLock};

use silhouette_lists::{Allowlist, KeyKind, List, ListBuilder, SigningKey, Verdict};
use tokio::time::Instant;

use super::{
    node::HeldRound,
    scenario::{
        Endpoints::{self, One, Three, TwoUrls, Url},
        Scenario, series,
    },
};
use crate::{Method, Mode, Series, simulation::Outage};

/// How many checks an experiment makes with each key, so that a leak shows even if it occurs only now and then.
const CHECKS: usize = 60;
/// More than 1,024, so that a hash of another length is invalid.
const ENTRIES: u32 = 2_000;

static SIGNING_KEY: LazyLock<SigningKey> = LazyLock::new(|| SigningKey::generate().expect("a key"));
static HASHES: LazyLock<Arc<HeldRound>> = LazyLock::new(|| {
    let mut list = ListBuilder::seeded(KeyKind::Hex, 1).expect("a builder");
    (0..ENTRIES).for_each(|entry| list.add(hash(entry).as_bytes(), b"a value").expect("a hash"));
    signed(list.finish().expect("a list"))
});

fn hash(number: u32) -> String {
    format!("{number:040x}")
}

fn signed(list: List) -> Arc<HeldRound> {
    Arc::new(HeldRound::of_list(list, &SIGNING_KEY))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Key {
    Listed,
    Unlisted,
    NotHexadecimal,
    TooShort,
}

impl Key {
    const ALL: [Self; 4] = [Self::Listed, Self::Unlisted, Self::NotHexadecimal, Self::TooShort];

    fn text(self) -> String {
        match self {
            Self::Listed => hash(0),
            Self::Unlisted => hash(ENTRIES),
            Self::NotHexadecimal => "correct horse battery staple".to_owned(),
            Self::TooShort => "123456".to_owned(),
        }
    }

    fn of(verdict: &Verdict) -> Self {
        match verdict {
            Verdict::Listed(_) => Self::Listed,
            Verdict::Unlisted => Self::Unlisted,
            Verdict::Invalid(invalid) if invalid.to_string().contains("40") => Self::TooShort,
            Verdict::Invalid(_) => Self::NotHexadecimal,
        }
    }
}

/// Fails unless each key gets its own verdict.
async fn check(reader: &Series, keys: &[Key]) -> Method {
    let checked = reader.check(keys.iter().map(|key| key.text())).await.expect("verdicts");
    assert_eq!(checked.verdicts.iter().map(Key::of).collect::<Vec<_>>(), keys);
    checked.method
}

#[tokio::test(start_paused = true)]
async fn a_check_of_no_keys_is_an_error_unless_it_asks_for_lookups() {
    let experiment = Experiment::start(&HASHES, Endpoints::One, Mode::Pir);
    for check in [experiment.reader.check([""; 0]), experiment.reader.check([""; 0]).exactly(0)] {
        assert_eq!(check.await.expect_err("it has no keys").reason(), "INVALID_ARGUMENT");
    }
    let padded = experiment.reader.check([""; 0]).exactly(2).await.expect("it makes its lookups");
    assert_eq!((padded.verdicts.len(), padded.traffic.queries), (0, 2));
}

/// A new reader of a signed list, and the servers that watch it.
struct Experiment {
    scenario: Scenario,
    reader: Series,
    begun: Instant,
    /// What the servers have seen: each call's time in milliseconds, server, method and size.
    seen: Vec<String>,
}

impl Experiment {
    fn start(list: &Arc<HeldRound>, endpoints: Endpoints, mode: Mode) -> Self {
        let scenario = Scenario::serving(list);
        scenario.simulation.compute_in_place();
        let reader = series(scenario.client(endpoints), mode).verified_by([SIGNING_KEY.public_key()]).expect("one key");
        Self { scenario, reader, begun: Instant::now(), seen: Vec::new() }
    }

    /// Notes the calls since the last time, and returns the requests of the queries among them.
    fn observe(&mut self) -> Vec<Vec<u8>> {
        let mut queries = Vec::new();
        for call in self.scenario.take_calls() {
            let milliseconds = (call.arrival - self.begun).as_millis();
            self.seen.push(format!("{milliseconds} {} {}", call.name, call.request.len()));
            if call.name.ends_with("Query") {
                queries.push(call.request);
            }
        }
        queries
    }

    fn finish(mut self) -> Vec<String> {
        self.observe();
        self.seen
    }
}

/// Runs an experiment once with each key, fails unless all give the same lines, and returns those.
async fn is_same_for_all<K: std::fmt::Debug + Copy>(
    keys: [K; 4],
    experiment: impl AsyncFn(K) -> Vec<String>,
) -> Vec<String> {
    let first = experiment(keys[0]).await;
    for key in &keys[1..] {
        let other = experiment(*key).await;
        let difference = first.iter().zip(&other).find(|(ours, theirs)| ours != theirs);
        assert!(first == other, "servers can tell {:?} from {key:?}, first by {difference:?}", keys[0]);
    }
    first
}

fn count(seen: &[String], method: &str) -> usize {
    seen.iter().filter(|call| call.contains(method)).count()
}

#[tokio::test(start_paused = true)]
async fn each_key_gets_its_own_verdict_from_the_same_requests() {
    for endpoints in [One, Url] {
        let seen = is_same_for_all(Key::ALL, async |key| {
            let experiment = Experiment::start(&HASHES, endpoints, Mode::Pir);
            let batches = [&[key][..], &[key, key], &[Key::Listed, key, Key::Unlisted]];
            for keys in batches.iter().cycle().take(CHECKS) {
                check(&experiment.reader, keys).await;
            }
            experiment.finish()
        })
        .await;
        assert!(count(&seen, "GetHint") == 1 && count(&seen, "Query") >= CHECKS, "{seen:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn urls_of_any_depth_holes_and_addresses_of_both_families_cause_the_same_requests() {
    let deep = format!("a.b.c.evil.example/{}?a&b", "x/".repeat(40));
    // Only the first key is listed. The second is a hole, and the last is invalid.
    for (kind, entry, keys) in [
        (KeyKind::Url, "evil.example", [&deep[..], "evil.example/ok", "news.example", "(not a URL)"]),
        (KeyKind::Ip, "192.0.2.0/24", ["192.0.2.1", "192.0.2.2", "2001:db8::1", "news.example"]),
    ] {
        let mut allowlist = Allowlist::seeded(kind, 1).expect("an allowlist");
        allowlist.add(keys[1].as_bytes()).expect("a valid key");
        let mut list = allowlist.into_builder();
        list.add(entry.as_bytes(), b"").expect("a valid entry");
        let list = signed(list.finish().expect("a list"));
        let seen = is_same_for_all(keys, async |key| {
            let experiment = Experiment::start(&list, One, Mode::Pir);
            for _ in 0..CHECKS {
                let verdicts = experiment.reader.check([key]).await.expect("a verdict").verdicts;
                assert_eq!(matches!(verdicts[0], Verdict::Listed(_)), key == keys[0], "{key}");
            }
            experiment.finish()
        })
        .await;
        assert_eq!(count(&seen, "Query"), CHECKS, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_switch_to_a_download_comes_after_the_same_requests_for_all_keys() {
    let seen = is_same_for_all(Key::ALL, async |key| {
        let experiment = Experiment::start(&HASHES, One, Mode::Auto);
        let mut methods = Vec::new();
        for _ in 0..CHECKS {
            methods.push(check(&experiment.reader, &[key]).await);
        }
        methods.dedup();
        assert_eq!(methods, [Method::Queries, Method::Download]);
        experiment.finish()
    })
    .await;
    assert_eq!(count(&seen, "DownloadEncoding"), 1);
}

#[tokio::test(start_paused = true)]
async fn after_a_silent_server_the_next_one_gets_the_same_bytes_for_all_keys() {
    for endpoints in [Three, TwoUrls] {
        let seen = is_same_for_all(Key::ALL, async |key| {
            let mut experiment = Experiment::start(&HASHES, endpoints, Mode::Pir);
            for turn in 0..CHECKS {
                let host = experiment.scenario.nodes[turn / 10 % 2].host.clone();
                host.set_outage(Outage::SilentAfter(0));
                check(&experiment.reader, &[key]).await;
                host.set_outage(Outage::None);
                let mut attempts = experiment.observe();
                attempts.dedup();
                assert_eq!(attempts.len(), 1, "a second attempt has other bytes");
            }
            experiment.finish()
        })
        .await;
        assert!(count(&seen, "Query") > CHECKS, "{endpoints:?}: no query has met a silent server");
    }
}

/// With gRPC, the compressed headers vary by a few bytes, since they contain a random request id.
#[tokio::test(start_paused = true)]
async fn at_a_url_the_bytes_on_the_wire_are_as_many_for_all_keys() {
    for mode in [Mode::Pir, Mode::Download] {
        is_same_for_all(Key::ALL, async |key| {
            let Experiment { scenario, reader, mut seen, .. } = Experiment::start(&HASHES, Url, mode);
            for _ in 0..CHECKS {
                check(&reader, &[key]).await;
                seen.push(format!("{} bytes", scenario.simulation.bytes_sent()));
            }
            seen
        })
        .await;
    }
}
