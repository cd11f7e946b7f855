//! Finds the list for a lookup, and answers from a downloaded copy where no server can or should be asked.
//!
//! Both the tasks here run on a timer, so their requests do not depend on any key.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use silhouette_lists::{Manifest, PublicKey};
use tokio::{
    select,
    sync::watch,
    task::yield_now,
    time::{Instant, sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;

use super::{Series, now_ms};
use crate::{
    Error, Mode, Reason,
    network::{Backoff, Route, Settings},
    refusal::TryAgain,
    request::{random_fraction, with_request_id},
    retrieval::{CachedList, Source, choose_list},
};

/// How long a lookup waits for servers before it reads a verified copy. It is enough to pass a silent server by.
const OUTAGE_AFTER: Duration = Duration::from_secs(1);
/// How long a refresh may be overdue before its copy is marked.
const REFRESH_GRACE: Duration = Duration::from_secs(2);
/// The pauses while servers fail, or do not confirm their list.
const RETRIES: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(10));

/// A series, and the public keys with which it is read.
type Reader = (String, Vec<PublicKey>);

/// The tasks of a client that look after its copies.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// Each of these runs from the moment when no server has answered in time, until one does.
    outages: Mutex<HashMap<Reader, AbortOnDropHandle<()>>>,
    refreshers: Mutex<HashMap<(Reader, Duration), Refresher>>,
}

#[derive(Debug)]
struct Refresher {
    status: watch::Receiver<Status>,
    /// How often the client had changed the series itself when this began.
    own_changes: u64,
    _task: AbortOnDropHandle<()>,
}

/// What a refresher has found.
#[derive(Debug, Default, Clone)]
struct Status {
    /// The last list that was downloaded whole, and when a server named it, in milliseconds since 1970. This clock also runs while
    /// the computer sleeps.
    copy: Option<(CachedList, Option<u64>)>,
    /// Why the last refresh has failed.
    failure: Option<Error>,
}

/// The list that a lookup reads.
pub(super) struct FoundList {
    pub(super) list: CachedList,
    pub(super) possibly_old: bool,
}

impl Series {
    /// Finds the list for a lookup in this mode.
    pub(super) async fn find_list(&self, route: Route, mode: Mode) -> Result<FoundList, Error> {
        if let Some(interval) = self.refresh {
            return self.refreshed_copy(interval).await;
        }
        let copy = || self.client.cache.verified_copy(&self.name, &self.public_keys).filter(|_| mode != Mode::Pir);
        if copy().is_some_and(|copy| check_expiry(&copy).is_ok()) && !self.is_in_outage() {
            match timeout(self.check_timeout(), self.ask_servers(route)).await {
                Ok(Err(error)) if is_outage(&error) => self.begin_outage(),
                Ok(outcome) => return outcome,
                Err(_) => self.begin_outage(),
            }
        }
        match copy().filter(|_| self.is_in_outage()) {
            Some(list) => check_expiry(&list).map(|()| FoundList { list, possibly_old: true }),
            None => self.ask_servers(route).await,
        }
    }

    async fn ask_servers(&self, route: Route) -> Result<FoundList, Error> {
        match choose_list(&self.client, &self.name, &self.public_keys, route).await {
            Ok(list) => Ok(FoundList { possibly_old: list.chosen.possibly_old, list }),
            Err(error) => {
                if !is_outage(&error) {
                    self.client.cache.note_refusal(&self.name, &self.public_keys);
                }
                Err(error)
            }
        }
    }

    /// How long a lookup waits for servers if it could also read a copy.
    fn check_timeout(&self) -> Duration {
        self.deadline.map_or(OUTAGE_AFTER, |deadline| OUTAGE_AFTER.min(deadline / 2))
    }

    fn reader(&self) -> Reader {
        (self.name.clone(), self.public_keys.clone())
    }

    fn for_own_task(&self) -> Self {
        Self { client: self.client.for_own_task(), ..self.clone() }
    }

    fn is_in_outage(&self) -> bool {
        let outages = self.client.copies.outages.lock();
        !outages.is_empty() && outages.get(&self.reader()).is_some_and(|task| !task.is_finished())
    }

    /// Lets lookups read the copy without waiting, until a server answers again.
    fn begin_outage(&self) {
        let mut outages = self.client.copies.outages.lock();
        outages.retain(|_, task| !task.is_finished());
        outages.entry(self.reader()).or_insert_with(|| {
            let series = self.for_own_task();
            AbortOnDropHandle::new(tokio::spawn(async move {
                let ask = || with_request_id(series.ask_servers(series.client.network.begin_lookup(None)));
                while ask().await.is_err_and(|error| is_outage(&error)) {
                    sleep(series.client.network.settings().longest_pause).await;
                }
            }))
        });
    }

    /// The copy that a refresher keeps. Only the first lookup waits, and the first after this client has changed the series.
    async fn refreshed_copy(&self, interval: Duration) -> Result<FoundList, Error> {
        let Status { copy, failure } = loop {
            let mut statuses = self.refresher(interval);
            if let Ok(status) = statuses.wait_for(|status| status.copy.is_some() || status.failure.is_some()).await {
                break status.clone();
            }
            // It has ended before its first result, since this client has changed the series or is shutting down.
            yield_now().await;
        };
        // Only a signature bounds how old a list can be.
        let copy = copy.filter(|(list, _)| failure.is_none() || list.chosen.verified);
        let Some((list, named_ms)) = copy else {
            return Err(failure.expect("a status has a copy or a failure"));
        };
        check_expiry(&list)?;
        let age = named_ms.map(|named_ms| Duration::from_millis(now_ms().abs_diff(named_ms)));
        let is_overdue = age.is_none_or(|age| age > interval.saturating_add(REFRESH_GRACE));
        Ok(FoundList { possibly_old: list.chosen.possibly_old || is_overdue, list })
    }

    /// Returns the status of the task that refreshes this series, which starts if it does not run.
    fn refresher(&self, interval: Duration) -> watch::Receiver<Status> {
        let own_changes = self.client.cache.own_changes(&self.name, &self.public_keys);
        let (mut refreshers, key) = (self.client.copies.refreshers.lock(), (self.reader(), interval));
        let is_valid =
            |refresher: &&Refresher| refresher.own_changes >= own_changes && refresher.status.has_changed().is_ok();
        if let Some(refresher) = refreshers.get(&key).filter(is_valid) {
            return refresher.status.clone();
        }
        let (sender, status) = watch::channel(Status::default());
        let task = AbortOnDropHandle::new(tokio::spawn(self.for_own_task().keep_refreshing(interval, sender)));
        refreshers.insert(key, Refresher { status: status.clone(), own_changes, _task: task });
        status
    }

    async fn keep_refreshing(self, interval: Duration, status: watch::Sender<Status>) {
        // A forked process, for example, begins with a copy. It answers if the first refresh takes long.
        let earlier = self.client.cache.verified_copy(&self.name, &self.public_keys);
        let mut earlier = earlier.map(|list| (list, None));
        let mut failures = 0;
        loop {
            let (begun, named_ms) = (Instant::now(), now_ms());
            let mut download = with_request_id(self.download_newest());
            let outcome = select! {
                outcome = &mut download => outcome,
                () = sleep(self.check_timeout()), if earlier.is_some() => {
                    status.send_modify(|status| status.copy = earlier.take());
                    download.await
                }
            };
            let is_confirmed = outcome.as_ref().is_ok_and(|list| list.chosen.confirmed);
            status.send_modify(|status| match outcome {
                Ok(list) => *status = Status { copy: Some((list, Some(named_ms))), failure: None },
                Err(error) => {
                    tracing::debug!(series = self.name, %error, "the copy could not be refreshed");
                    // After a refusal, an outage must not bring the copy back.
                    let copy = status.copy.take().or(earlier.take()).filter(|_| is_outage(&error));
                    *status = Status { copy, failure: Some(error) };
                }
            });
            earlier = None;
            failures = if is_confirmed { 0 } else { failures + 1 };
            // Up to a tenth shorter, so that processes which started together drift apart.
            let regular = interval.saturating_sub(interval.mul_f64(random_fraction() / 10.0));
            let pause = if is_confirmed { regular } else { regular.min(RETRIES.pause(failures, random_fraction())) };
            sleep(pause.saturating_sub(begun.elapsed())).await;
        }
    }

    async fn download_newest(&self) -> Result<CachedList, Error> {
        // With the deadline, a lookup that waits for the first copy learns in time why servers cannot be reached.
        let route = self.client.network.begin_lookup(self.deadline);
        let mut restarts = Restarts::new(self.client.network.settings());
        loop {
            let FoundList { list, .. } = self.ask_servers(route).await?;
            match Source::new(&self.client, route.for_list()).download_in_background(&list.round).await {
                Ok(()) => return Ok(list),
                Err(error) => restarts.pause_or_fail(error).await?,
            }
        }
    }
}

/// Lets a reader choose again if its list was deleted while it was being read. No answer has been decrypted by then, so the keys
/// play no part in that.
pub(super) struct Restarts<'a> {
    settings: &'a Settings,
    count: u32,
    /// The timeout counts from the first deletion, since a lookup of many keys may have run for longer by then.
    first: Option<Instant>,
}

impl<'a> Restarts<'a> {
    pub(super) const fn new(settings: &'a Settings) -> Self {
        Self { settings, count: 0, first: None }
    }

    /// Returns the error, unless it says that the list is gone. Then it pauses, since a server that lags may name that list again.
    pub(super) async fn pause_or_fail(&mut self, error: Error) -> Result<(), Error> {
        let Settings { timeout, first_pause, longest_pause, .. } = *self.settings;
        if error.known_reason() != Some(Reason::RoundNotFound)
            || self.first.get_or_insert_with(Instant::now).elapsed() >= timeout
        {
            return Err(error);
        }
        sleep(Backoff::new(first_pause, longest_pause).pause(self.count, random_fraction())).await;
        self.count += 1;
        Ok(())
    }
}

/// Whether an error means that no server can answer at present, rather than that one has refused the series.
fn is_outage(error: &Error) -> bool {
    match error {
        // A server in this state knows nothing of the series. A mirror that lacks it has asked the cluster.
        Error::Refused(refusal) if refusal.try_again() == TryAgain::Elsewhere => !refusal.is(Reason::RoundNotFound),
        _ => error.is_retryable() || matches!(error.known_reason(), Some(Reason::Foreign | Reason::NotSecured)),
    }
}

/// Fails if the signature of a verified list has expired since the list was chosen.
fn check_expiry(CachedList { chosen, .. }: &CachedList) -> Result<(), Error> {
    let signature = chosen.manifest.as_ref().and_then(Manifest::signature).filter(|_| chosen.verified);
    signature.map_or(Ok(()), |signature| signature.check_times(&chosen.round_id, now_ms()).map_err(Error::of_list))
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use tonic_types::{ErrorDetails, StatusExt as _};

    use super::*;
    use crate::Refusal;

    fn refused(reason: Reason, metadata: &[(&str, &str)]) -> Error {
        let metadata: HashMap<_, _> =
            metadata.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let details = ErrorDetails::with_error_info(reason.as_str(), silhouette_proto::ERROR_DOMAIN, metadata);
        Error::Refused(
            Refusal::from_status(&tonic::Status::with_error_details(reason.code(), "", details)).expect("ours"),
        )
    }

    #[test]
    fn a_server_that_cannot_serve_anything_does_not_withdraw_a_copy() {
        for reason in [Reason::Uninitialised, Reason::Fenced, Reason::Removed, Reason::NoLeader] {
            assert!(is_outage(&refused(reason, &[])), "{reason:?}");
        }
        for reason in [Reason::RoundNotFound, Reason::Unauthenticated, Reason::Forbidden] {
            assert!(!is_outage(&refused(reason, &[])), "{reason:?}");
        }
        assert!(!is_outage(&refused(Reason::RoundNotFound, &[("mirror", "true")])));
    }
}
