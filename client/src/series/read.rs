//! Looks keys up in the newest round of a series.

use std::{
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
};

use silhouette_lookup::list_number;
use tokio::time::Instant;

use super::Series;
use crate::{Answers, Error, Mode, Progress, Reason, Shape, request::with_request_id, retrieval::choose_list};

/// One of the lists of a series.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Edition {
    /// The id of its round, such as `blocklist/7`.
    pub round_id: String,
    /// The public description of that round.
    pub shape: Shape,
    /// Whether no server could confirm that this is the current list. It may have been replaced or rolled back, or have expired.
    pub possibly_old: bool,
}

impl Edition {
    /// Its number within the series. A higher one is newer.
    pub fn number(&self) -> u64 {
        list_number(&self.round_id)
    }

    /// A sentence for users, if the list is [possibly old](Self::possibly_old).
    pub fn warning(&self) -> Option<String> {
        self.possibly_old.then(|| {
            format!("{} may be out of date: no server could confirm that it is the current list", self.round_id)
        })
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
    /// Looks up one key in the newest list; `None` if it is not in there. If the list is possibly old, the client
    /// [warns](crate::Client::take_warnings) once. [`Series::get_many`] returns that mark, and the list's id.
    pub async fn get(&self, key: impl Into<Vec<u8>>) -> Result<Option<Vec<u8>>, Error> {
        let found = self.get_many([key]).await?;
        if let Some(warning) = found.edition.warning() {
            self.client.network.warnings.add(&warning);
        }
        Ok(found.answers.into_values().pop().flatten())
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

    /// Finds the list that lookups would read now. It is [possibly old](Edition::possibly_old) if no server confirms one. Once a
    /// client or its clones have read or published a list, they go back to an older one only if that list was deleted.
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_NOT_FOUND` if no round of the series is Ready; [`Error::Precondition`] with
    /// `UNIMPLEMENTED` if a node is too old for series.
    pub async fn newest(&self) -> Result<Edition, Error> {
        Ok(with_request_id(choose_list(&self.client, &self.name)).await?.0)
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
            let (edition, round) = choose_list(client, &self.series.name).await?;
            let mut lookups =
                client.get_many(edition.shape.uid(), self.keys.clone()).described_by(round).mode(self.mode);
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
