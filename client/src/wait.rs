//! Waits until a round is Ready, and says which workers are late.

use std::{
    convert::Infallible,
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use silhouette_text::printable;
use tokio::{
    select,
    time::{Instant, sleep, timeout},
};

use crate::{
    Client, Error, Phase, Reason, Round, RoundUid, Watch, request::with_request_id, subscription::ExchangeStream,
};

/// The first and the longest pause between two reminders. A log should show a late worker soon, but stay short if the
/// wait takes a week.
const PAUSES: [Duration; 2] = [Duration::from_secs(10), Duration::from_hours(1)];

/// Waits until a round is Ready; made by [`Client::wait`](crate::Client::wait), started by `.await`.
#[must_use = "it waits when it is awaited"]
pub struct Wait<'a> {
    status: Status,
    /// The rest of the `Exchange` that has published this worker's pairs.
    stream: Option<ExchangeStream>,
    download: Download,
    observes_workers: bool,
    time_limit: Option<Duration>,
    observe: Box<dyn FnMut(&Round) + Send + 'a>,
    remind: Box<dyn FnMut(&str) + Send + 'a>,
}

/// Which rounds a wait downloads.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Download {
    Never,
    IfSmall,
    Always,
}

/// What is known about the round that is waited for.
struct Status {
    client: Client,
    uid: RoundUid,
    /// The names of all workers, if the caller knows them.
    names: Arc<[String]>,
    latest: Mutex<Option<Round>>,
}

impl<'a> Wait<'a> {
    pub(crate) fn new(client: &Client, uid: RoundUid, stream: Option<ExchangeStream>) -> Self {
        Self {
            status: Status { client: client.listing_only(None), uid, names: Arc::default(), latest: Mutex::default() },
            stream,
            download: Download::IfSmall,
            observes_workers: false,
            time_limit: None,
            observe: Box::new(|_| ()),
            remind: Box::new(|sentence| tracing::warn!("{sentence}")),
        }
    }

    /// Sets a timeout. Without it, the wait continues as long as the cluster can be reached. The error names the missing
    /// workers, which may take one more call, of at most the [connect timeout](crate::ClientBuilder::connect_timeout).
    pub fn timeout(mut self, time_limit: Duration) -> Self {
        self.time_limit = Some(time_limit);
        self
    }

    /// [Downloads](crate::Mode::Download) the round once it is Ready, even if it is not small, so that the lookups that follow need no
    /// call. The timeout does not apply to that. If the download fails, those lookups try again, and report the error.
    pub fn and_download(mut self) -> Self {
        self.download = Download::Always;
        self
    }

    /// Does not download even a small round, for a program that will not read it.
    pub fn without_download(mut self) -> Self {
        self.download = Download::Never;
        self
    }

    /// Gives the names of all workers of a round that only counts them, so that messages can
    /// [name the missing ones](Round::describe_missing_workers).
    pub fn expecting(mut self, names: impl Into<Arc<[String]>>) -> Self {
        self.status.names = names.into();
        self
    }

    /// Sets a callback that gets the round's current state, then each change.
    pub fn on_change(mut self, observe: impl FnMut(&Round) + Send + 'a) -> Self {
        self.observes_workers = true;
        self.observe = Box::new(observe);
        self
    }

    /// Like [`on_change`](Self::on_change), but [without the names of workers](crate::Watch::without_workers). If the round is
    /// Ready within half a second, that is the only state that the callback gets.
    pub fn on_progress(mut self, observe: impl FnMut(&Round) + Send + 'a) -> Self {
        self.observes_workers = false;
        self.observe = Box::new(observe);
        self
    }

    /// Sets a callback that gets a sentence about the missing workers after ten seconds, and then at growing intervals of
    /// up to an hour. Without a callback, these sentences are logged as warnings with `tracing`.
    pub fn on_long_wait(mut self, remind: impl FnMut(&str) + Send + 'a) -> Self {
        self.remind = Box::new(remind);
        self
    }

    async fn run(self) -> Result<Round, Error> {
        let Self { status, stream, download, observes_workers, time_limit, mut observe, mut remind } = self;
        let Status { client, uid, .. } = &status;
        let watch = client.watch(*uid).with_table(download != Download::Never && client.brings_tables());
        // The stream of an exchange has no names, and would fill its window if it stayed open.
        let stream = stream.filter(|_| !observes_workers);
        let watch = if observes_workers { watch } else { watch.until_ready(stream) };
        let waiting = async {
            select! {
                biased;
                ready = status.until_ready(watch, &mut observe) => ready,
                // On the heap, since every wait would otherwise grow by a call that is rarely made.
                never = Box::pin(keep_reminding(|| status.describe_late_workers(), &mut remind)) => match never {},
            }
        };
        let ready = match time_limit {
            Some(after) => match timeout(after, waiting).await {
                Ok(ready) => ready?,
                Err(_) => return Err(Box::pin(status.timed_out(after)).await),
            },
            None => waiting.await?,
        };
        // If the round was sealed early, the caller needs to know whose pairs it has.
        let named = Box::pin(status.with_workers(&ready)).await;
        let ready = named.unwrap_or(ready);
        if let Some(warning) = ready.describe_early_sealing() {
            tracing::warn!("{warning}");
        }
        if download == Download::Always
            && let Err(error) = Box::pin(client.source().download_round(*uid)).await
        {
            tracing::debug!(%error, "could not download the round in advance");
        }
        Ok(ready)
    }
}

impl Status {
    async fn until_ready(&self, mut watch: Watch, observe: &mut (dyn FnMut(&Round) + Send)) -> Result<Round, Error> {
        while let Some((round, is_deleted)) = self.next_state(&mut watch).await? {
            observe(&round);
            match round.phase {
                _ if is_deleted => {}
                Phase::Ready => {
                    if let Some(Err(error)) =
                        watch.take_table().map(|table| self.client.source().accept_table(self.uid, table))
                    {
                        tracing::warn!(%error, "discarded the table that a node sent");
                    }
                    return Ok(round);
                }
                Phase::Failed => {
                    let why = round.failure.unwrap_or_else(|| "no reason given".to_owned());
                    return Err(Error::RoundFailed { round: round.id, why, request: None });
                }
                Phase::Open | Phase::Sealed | Phase::Expired => {}
            }
            *self.latest.lock() = Some(round);
        }
        let round = self.latest.lock().take().map_or_default(|round| round.id);
        Err(Error::RoundGone { round, request: None })
    }

    /// The round after its next change, and whether it was deleted. A cluster admits more workers than watches, so a wait that has found
    /// none free until its timeout asks for the round instead, and then tries again.
    async fn next_state(&self, watch: &mut Watch) -> Result<Option<(Round, bool)>, Error> {
        match watch.next().await {
            Err(error) if error.known_reason() == Some(Reason::TooManyWatches) => {
                Ok(Some((Box::pin(self.client.get_round(self.uid)).await?, false)))
            }
            change => Ok(change?.map(|change| (change.round, change.deleted))),
        }
    }

    async fn timed_out(&self, after: Duration) -> Error {
        // A watch says nothing at first.
        if self.latest.lock().is_none()
            && let Ok(round) =
                timeout(self.client.network.settings().connect_timeout, self.client.get_round(self.uid)).await
        {
            *self.latest.lock() = round.ok().filter(|round| matches!(round.phase, Phase::Open | Phase::Sealed));
        }
        let cause = self.describe_late_workers().await.or_else(|| {
            let latest = self.latest.lock();
            latest.as_ref().map(|round| {
                format!("{} is not encoded yet; the cluster's status shows whether nodes lack memory for it", round.id)
            })
        });
        Error::TimedOut { what: "waiting for the round", after, cause, request: None }
    }

    /// A sentence about the missing workers; `None` unless the round is known to be Open.
    async fn describe_late_workers(&self) -> Option<String> {
        let open = self.latest.lock().clone().filter(|round| round.phase == Phase::Open)?;
        let Some(round) = self.with_workers(&open).await else {
            // The workers may all be there, so they must not get the blame.
            return Some(format!("no node is answering, so the state of {} is unknown", open.id));
        };
        Some(format!("{} is still waiting for {}", round.id, round.describe_missing_workers(&self.names)?))
    }

    /// Adds the names to a round that lacks some of its workers. Returns `None` if no node answers promptly.
    async fn with_workers(&self, round: &Round) -> Option<Round> {
        if round.workers_published >= round.workers_expected || !round.workers.is_empty() {
            return Some(round.clone());
        }
        let time_limit = self.client.network.settings().connect_timeout;
        match timeout(time_limit, self.client.get_round(self.uid)).await {
            Ok(Ok(named)) if named.phase == round.phase => Some(named),
            Ok(Ok(_) | Err(Error::Refused(_))) => Some(round.clone()),
            Ok(Err(_)) | Err(_) => None,
        }
    }
}

/// Passes a sentence about the missing workers to `remind` at growing intervals. Only the clock and public state decide when
/// `describe` asks a node, so that reveals nothing about the caller.
pub(crate) async fn keep_reminding<A: Future<Output = Option<String>>>(
    describe: impl Fn() -> A,
    remind: &mut (dyn FnMut(&str) + Send),
) -> Infallible {
    let (began, [mut pause, longest]) = (Instant::now(), PAUSES);
    loop {
        sleep(pause).await;
        let waited = humantime::format_duration(Duration::from_secs(began.elapsed().as_secs()));
        if let Some(sentence) = describe().await {
            remind(&printable(&format!("after {waited}, {sentence}")));
        }
        pause = longest.min(pause * 6);
    }
}

impl<'a> IntoFuture for Wait<'a> {
    type Output = Result<Round, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run())
    }
}

impl fmt::Debug for Wait<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wait")
            .field("round", &self.status.uid)
            .field("timeout", &self.time_limit)
            .finish_non_exhaustive()
    }
}
