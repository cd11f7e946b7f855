//! A series that the agent serves: checks its keys, and watches whether it is ready.

use std::{
    collections::BTreeMap,
    time::{Duration, SystemTime},
};

use humantime::format_rfc3339_seconds;
use parking_lot::Mutex;
use silhouette_client::{CheckedKeys, Client, Edition, Error, Mode, ProbeHistory, Reason, Series, lists::PublicKey};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep, timeout_at},
};

use super::{
    check::{Check, MAX_KEYS},
    error::ApiError,
};
use crate::failure::is_about_url;

/// How many keys of one series are checked at a time, which bounds the memory of their queries. Further checks wait.
const KEYS_IN_FLIGHT: usize = 2 * MAX_KEYS;
/// A check counts as at least this many keys, so that at most 50 run at a time.
const LEAST_KEYS: usize = KEYS_IN_FLIGHT / 50;

/// How often the state of a copy is read, which sends nothing; also the first pause while a queried list is not ready.
const SHORT_PAUSE: Duration = Duration::from_secs(1);
/// How long no check must fail before the log says that they succeed again. Under overload, they would alternate.
const RECOVERY: Duration = Duration::from_secs(10);

/// Where verdicts come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Queries,
    /// A downloaded copy, which is renewed at this interval.
    Copy(Duration),
}

/// What the agent last found out about a series.
#[derive(Debug, Clone)]
pub(super) struct Status {
    /// The last list that was ready. It stays during a problem, so that metrics go on showing its expiry.
    pub(super) edition: Option<Edition>,
    /// Why the series is not ready.
    pub(super) problem: Option<ApiError>,
}

impl Status {
    pub(super) fn expires_at(&self) -> Option<SystemTime> {
        Some(self.edition.as_ref()?.hashed?.signature?.expires_at)
    }
}

#[derive(Debug)]
pub(super) struct ServedList {
    client: Client,
    series: Series,
    source: Source,
    deadline: Duration,
    keys_in_flight: Semaphore,
    status: Mutex<Status>,
    /// When a check last failed for each reason, until the log has reported the recovery.
    last_failures: Mutex<BTreeMap<String, Instant>>,
}

impl ServedList {
    pub(super) fn new(
        client: &Client,
        name: &str,
        public_keys: &[PublicKey],
        source: Source,
        deadline: Duration,
    ) -> Result<Self, Error> {
        let series = client.series(name).verified_by(public_keys.iter().copied())?.deadline(deadline);
        let starting = ApiError::unavailable(Reason::Starting.as_str(), "the agent is asking for the list");
        Ok(Self {
            client: client.clone(),
            series: match source {
                Source::Queries => series.mode(Mode::Pir),
                Source::Copy(refresh) => series.refresh(refresh),
            },
            source,
            deadline,
            keys_in_flight: Semaphore::new(KEYS_IN_FLIGHT),
            status: Mutex::new(Status { edition: None, problem: Some(starting) }),
            last_failures: Mutex::default(),
        })
    }

    pub(super) fn name(&self) -> &str {
        self.series.name()
    }

    /// Checks at most [`MAX_KEYS`] keys, and gives up at `until`.
    pub(super) async fn check(&self, Check { keys, exactly }: Check, until: Instant) -> Result<CheckedKeys, ApiError> {
        let lookups = exactly.unwrap_or(keys.len() as u32);
        let turn = self.keys_in_flight.acquire_many(lookups.max(LEAST_KEYS as u32));
        let outcome = if let Ok(_turn) = timeout_at(until, turn).await {
            let series = self.series.clone().deadline(until.saturating_duration_since(Instant::now()));
            series.check(keys).exactly(lookups).await.map_err(|mut error| {
                // The lookup had only the time that was left after its turn.
                if let Error::TimedOut { after, .. } = &mut error
                    && Instant::now() >= until
                {
                    *after = self.deadline;
                }
                self.explain(&error)
            })
        } else {
            let message = "earlier checks did not finish in time; send fewer, or raise --deadline";
            Err(ApiError::unavailable(Reason::Busy.as_str(), message))
        };
        self.log_failures(outcome.as_ref().err());
        outcome
    }

    /// Logs when checks begin to fail for a reason, and when they have stopped failing.
    fn log_failures(&self, error: Option<&ApiError>) {
        let (series, mut last_failures) = (self.name(), self.last_failures.lock());
        if let Some(ApiError { reason, message, .. }) = error {
            if last_failures.insert(reason.clone(), Instant::now()).is_none() {
                tracing::warn!(series, reason, "checks are failing: {message}");
            }
        } else if last_failures.values().max().is_some_and(|time| time.elapsed() >= RECOVERY) {
            last_failures.clear();
            tracing::info!(series, "checks succeed again");
        }
    }

    /// The current status. It sends nothing.
    pub(super) fn status(&self) -> Status {
        let mut status = self.status.lock().clone();
        if status.problem.is_none() && status.expires_at().is_some_and(|time| time <= SystemTime::now()) {
            status.problem = Some(ApiError::unavailable(Reason::ListExpired.as_str(), "the signature has expired"));
        }
        status
    }

    /// Keeps the status current, and never returns. Checks have no effect on it, so its requests cannot depend on their keys.
    pub(super) async fn watch(&self, refresh: Duration) {
        let (mut retry_pause, mut history) = (SHORT_PAUSE, ProbeHistory::default());
        loop {
            let outcome = match self.source {
                // A probe also loads the hint.
                Source::Queries => self.series.probe_when_due(&mut history).await,
                Source::Copy(_) => self.series.newest().await,
            };
            let pause = match (self.source, &outcome) {
                (Source::Copy(_), _) => SHORT_PAUSE,
                (Source::Queries, Ok(_)) => refresh,
                (Source::Queries, Err(_)) => retry_pause,
            };
            retry_pause = if outcome.is_ok() { SHORT_PAUSE } else { refresh.min(retry_pause * 2) };
            self.note(outcome.map_err(|error| self.explain(&error)));
            // The client has logged its warnings, and would keep them for ever.
            self.client.take_warnings();
            sleep(pause.min(refresh)).await;
        }
    }

    /// Updates the status, and logs it if it has changed.
    fn note(&self, outcome: Result<Edition, ApiError>) {
        let (series, mut status) = (self.name(), self.status.lock());
        match outcome {
            Ok(edition) => {
                let state = |edition: &Edition| (edition.shape.uid(), edition.possibly_old);
                let has_changed =
                    status.problem.is_some() || status.edition.as_ref().map(state) != Some(state(&edition));
                let (round, warning) = (edition.round_id.clone(), edition.warning());
                *status = Status { edition: Some(edition), problem: None };
                let expires = status.expires_at().map(|time| format_rfc3339_seconds(time).to_string());
                match warning {
                    _ if !has_changed => {}
                    Some(warning) => tracing::warn!(series, round, expires, "ready, but {warning}"),
                    None => tracing::info!(series, round, expires, "ready"),
                }
            }
            Err(problem) => {
                if status.problem.as_ref().is_none_or(|known| known.reason != problem.reason) {
                    tracing::warn!(series, reason = problem.reason, "not ready: {}", problem.message);
                }
                status.problem = Some(problem);
            }
        }
    }

    /// The client's error, with advice for whoever runs the agent.
    fn explain(&self, error: &Error) -> ApiError {
        let advice =
            error.known_reason().and_then(|reason| advice(reason, self.source)).filter(|_| !is_about_url(error));
        let advice = advice.map_or_default(|advice| format!("; {advice}"));
        ApiError::unavailable(error.reason(), format!("{error}{advice}"))
    }
}

fn advice(reason: Reason, source: Source) -> Option<&'static str> {
    Some(match (reason, source) {
        (Reason::Unreachable | Reason::Foreign, _) => "check --endpoints",
        (Reason::TimedOut, Source::Queries) => "check the servers at --endpoints, or raise --deadline",
        (Reason::TimedOut, Source::Copy(_)) => "wait for the download, or check the servers at --endpoints",
        (Reason::TlsRequired, _) => "see --cacert",
        (Reason::RoundNotFound, _) => "check the name of the series, and that these servers have it",
        (Reason::ListNotSigned, _) => "check --public-key, and that the publisher uses --sign-with",
        (Reason::ListExpired, _) => "check this machine's clock, or ask the publisher for a new list",
        (Reason::DownloadsForbidden, _) => "leave out --copy, so that the agent queries the series",
        (Reason::Unauthenticated | Reason::Forbidden, Source::Queries) => {
            "check the name of the series, and see --token-file, --cert and --key"
        }
        (Reason::Unauthenticated | Reason::Forbidden, Source::Copy(_)) => {
            "check the name of the series; --copy needs credentials (--token-file or --cert) unless the list's owner \
             opens it with --public-downloads"
        }
        _ => return None,
    })
}
