//! Looks keys up in the newest round of a series.

use std::{
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    time::Duration,
};

use tokio::time::{Instant, sleep, timeout};

use super::{KnownList, Series, number};
use crate::{
    Agreement, Answers, Error, Mode, Progress, Reason, RoundName, Shape, request::with_request_id, retrieval::agreement,
};

/// Pause before nodes that named different rounds are asked again: about the time by which they lag behind each other.
const DISAGREEMENT_PAUSE: Duration = Duration::from_millis(100);

/// One of the lists of a series.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Edition {
    /// The id of its round, such as `blocklist/7`.
    pub round_id: String,
    /// The public description of that round.
    pub shape: Shape,
}

impl Edition {
    /// Its number within the series. A higher one is newer.
    pub fn number(&self) -> u64 {
        number(&self.round_id)
    }
}

/// The result of lookups in a series. All values come from one list.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SeriesAnswers {
    /// The list that was read.
    pub edition: Edition,
    /// The values, and what they cost.
    pub answers: Answers,
}

impl Series {
    /// Looks up one key in the newest list; `None` if it is not in there. [`Series::get_many`] also says which list that
    /// was.
    pub async fn get(&self, key: impl Into<Vec<u8>>) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.get_many([key]).await?.answers.into_values().pop().flatten())
    }

    /// Looks up several keys in the newest list. Nodes see how many keys there are, unless [`GetNewest::exactly`] hides
    /// that.
    ///
    /// # Errors
    /// As [`Series::newest`] and [`Client::get_many`](crate::Client::get_many).
    pub fn get_many<'a, K: Into<Vec<u8>>>(&self, keys: impl IntoIterator<Item = K>) -> GetNewest<'a> {
        let keys = keys.into_iter().map(Into::into).collect();
        GetNewest { series: self.clone(), keys, exactly: None, mode: Mode::Auto, observe: Box::new(|_| ()) }
    }

    /// Finds the list that lookups would read now. A node that lags may name an older one than others do, but once a
    /// client or its clones have read or published a list, they go back to an older one only if that list was deleted.
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_NOT_FOUND` if no round of the series is Ready; [`Error::Precondition`] with
    /// `UNIMPLEMENTED` if a node is too old for series.
    pub async fn newest(&self) -> Result<Edition, Error> {
        with_request_id(async {
            let (client, cache) = (&self.client, &self.client.cache);
            let before = cache.newest_of(&self.name);
            let mut edition = self.ask_nodes().await?;
            if let Some(KnownList { round_id, uid }) = before.filter(|known| known.number() > edition.number()) {
                match agreement::describe(&client.network, client.agreement(), &RoundName::Uid(uid)).await {
                    Ok(shape) => edition = Edition { round_id, shape },
                    Err(error) if is_gone(&error) => cache.forget_list(uid),
                    Err(error) => return Err(error),
                }
            }
            cache.accept(&edition.shape, client.agreement())?;
            cache.note_list(&self.name, KnownList { round_id: edition.round_id.clone(), uid: edition.shape.uid() });
            Ok(edition)
        })
        .await
    }

    /// The round that the nodes serve. While a list is replaced, there may be no majority for either round.
    async fn ask_nodes(&self) -> Result<Edition, Error> {
        let (network, agreement) = (&self.client.network, self.client.agreement());
        let ask = || agreement::describe_series(network, agreement, &self.name);
        let last_try = Instant::now() + network.settings().timeout / 2;
        while agreement == Agreement::Majority && Instant::now() < last_try {
            // Without the time limit, a vote of one against one would wait for a third node that is down.
            match timeout(network.settings().attempt_timeout, ask()).await {
                Ok(Err(Error::Inconsistent { .. })) | Err(_) => sleep(DISAGREEMENT_PAUSE).await,
                Ok(answer) => return answer,
            }
        }
        ask().await
    }
}

fn is_gone(error: &Error) -> bool {
    error.known_reason() == Some(Reason::RoundNotFound)
}

/// Looks up keys in a series; made by [`Series::get_many`], started by `.await`.
#[must_use = "it looks up when it is awaited"]
pub struct GetNewest<'a> {
    series: Series,
    keys: Vec<Vec<u8>>,
    exactly: Option<u32>,
    mode: Mode,
    observe: Box<dyn FnMut(Progress) + Send + 'a>,
}

impl<'a> GetNewest<'a> {
    /// Makes exactly this many lookups, as [`GetMany::exactly`](crate::GetMany::exactly) does.
    pub fn exactly(mut self, lookups: u32) -> Self {
        self.exactly = Some(lookups);
        self
    }

    /// Sets how values are read.
    pub fn mode(mut self, mode: Mode) -> Self {
        self.mode = mode;
        self
    }

    /// Sets a callback for progress, in bytes transferred.
    pub fn on_progress(mut self, observe: impl FnMut(Progress) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }

    async fn run(mut self) -> Result<SeriesAnswers, Error> {
        let client = &self.series.client;
        let deadline = Instant::now() + client.network.settings().timeout;
        loop {
            let edition = self.series.newest().await?;
            let mut lookups = client.get_many(edition.shape.uid(), self.keys.clone()).mode(self.mode);
            if let Some(exactly) = self.exactly {
                lookups = lookups.exactly(exactly);
            }
            match lookups.on_progress(&mut self.observe).await {
                // The list was deleted meanwhile. No answer has been decrypted, so the keys play no part in this retry.
                Err(error) if is_gone(&error) && Instant::now() < deadline => {}
                answers => return Ok(SeriesAnswers { edition, answers: answers? }),
            }
        }
    }
}

impl<'a> IntoFuture for GetNewest<'a> {
    type Output = Result<SeriesAnswers, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run())
    }
}

impl fmt::Debug for GetNewest<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GetNewest").field("series", &self.series.name).field("mode", &self.mode).finish_non_exhaustive()
    }
}
