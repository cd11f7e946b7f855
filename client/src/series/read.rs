//! Looks keys up in the newest round of a series.

use std::{
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    sync::Arc,
};

use silhouette_lists::{ChosenList, Manifest, Search, list_number};
use tokio::time::Instant;

use super::{HashedList, Series};
use crate::{
    Answers, Error, Mode, Progress, Reason, Shape, ValueType,
    request::with_request_id,
    retrieval::{CachedRound, check_room_for_keys, choose_list, compute, get_from_parts},
};

/// One of the lists of a series.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Edition {
    /// The id of its round, such as `blocklist/7`.
    pub round_id: String,
    /// The public description of that round, which is the last part of a list in parts.
    pub shape: Shape,
    /// Whether no server could confirm that this is the current list. It may have been replaced or rolled back, or have expired.
    /// A verified list also has this mark if the client has seen one that was signed later.
    pub possibly_old: bool,
    /// What its manifest says, if it is a hashed list.
    pub hashed: Option<HashedList>,
    /// Whether it is signed with one of the [reader's public keys](Series::verified_by).
    pub verified: bool,
}

impl Edition {
    fn new(list: &ChosenList, round: &CachedRound) -> Self {
        Self {
            round_id: list.round_id.clone(),
            shape: round.shape,
            possibly_old: list.possibly_old,
            hashed: list.manifest.as_ref().map(HashedList::of),
            verified: list.verified,
        }
    }

    /// The type of the list's values, if it records one.
    pub fn value_type(&self) -> Option<ValueType> {
        self.hashed.map_or(self.shape.value_type(), |list| list.value_type)
    }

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
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SeriesAnswers {
    /// The list that was read.
    pub edition: Edition,
    /// The values, and what they cost.
    pub answers: Answers,
    /// The entry that each key has matched. In a hashed list it is in normal form, and may be a parent of a domain.
    pub matched: Vec<Option<Vec<u8>>>,
}

impl fmt::Debug for SeriesAnswers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SeriesAnswers")
            .field("edition", &self.edition)
            .field("answers", &self.answers)
            .finish_non_exhaustive()
    }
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
    /// As [`Series::newest`] and [`Client::get_many`](crate::Client::get_many). In a hashed list, a damaged answer is
    /// [`Error::Inconsistent`], and a key that is not valid for the list is [`Error::Precondition`] with `INVALID_KEY`.
    pub fn get_many<'a, K: Into<Vec<u8>>>(&self, keys: impl IntoIterator<Item = K>) -> GetNewest<'a> {
        let keys = keys.into_iter().map(Into::into).collect();
        GetNewest { series: self.clone(), keys, exactly: None, mode: Mode::Auto, observe: Box::new(|_| ()) }
    }

    /// Finds the list that lookups would read now. It is [possibly old](Edition::possibly_old) if no server confirms one. Once a
    /// client or its clones have read or published a list, they go back to an older one only if that list was deleted.
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_NOT_FOUND` if no round of the series is Ready; [`Error::Precondition`] with
    /// `UNIMPLEMENTED` if a node is too old for series, and with `LIST_NOT_SIGNED` or `LIST_EXPIRED` if the list cannot be
    /// [verified](Series::verified_by).
    pub async fn newest(&self) -> Result<Edition, Error> {
        let (list, round) = with_request_id(choose_list(&self.client, &self.name, &self.public_keys)).await?;
        Ok(Edition::new(&list, &round))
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
        // It counts from the first deletion, since a lookup of many keys may have run for longer than the timeout by then.
        let (mut deadline, timeout) = (None, self.series.client.network.settings().timeout);
        loop {
            let Series { client, name, public_keys } = &self.series;
            let (list, round) = choose_list(client, name, public_keys).await?;
            let edition = Edition::new(&list, &round);
            let found = match list.manifest {
                Some(manifest) => self.read_buckets(edition, round.with_parts(&list.shapes)?, manifest).await,
                None => self.read_pairs(edition, round).await,
            };
            match found {
                // The list was deleted meanwhile. No answer has been decrypted, so the keys play no part in this retry.
                Err(error) if is_gone(&error) && Instant::now() < *deadline.get_or_insert(Instant::now() + timeout) => {
                }
                found => return found,
            }
        }
    }

    async fn read_pairs(&mut self, edition: Edition, round: Arc<CachedRound>) -> Result<SeriesAnswers, Error> {
        let client = &self.series.client;
        let mut lookups = client.get_many(round.shape.uid(), self.keys.clone()).described_by(round).mode(self.mode);
        if let Some(exactly) = self.exactly {
            lookups = lookups.exactly(exactly);
        }
        let answers = lookups.on_progress(&mut self.observe).await?;
        let matched =
            self.keys.iter().zip(answers.values()).map(|(key, value)| value.as_ref().map(|_| key.clone())).collect();
        Ok(SeriesAnswers { edition, answers, matched })
    }

    async fn read_buckets(
        &mut self,
        edition: Edition,
        parts: Vec<Arc<CachedRound>>,
        manifest: Manifest,
    ) -> Result<SeriesAnswers, Error> {
        check_room_for_keys(self.keys.len(), self.exactly)?;
        let (keys, lookups) = (self.keys.clone(), self.exactly.map_or(0, u64::from));
        let prepare = move || {
            Search::new(&manifest, keys.iter().map(|key| manifest.key_kind().normal_form(key)).collect(), lookups)
        };
        let search = compute(prepare).await?.map_err(|_| Error::Randomness)?;
        let parts = parts.into_iter().zip(search.bucket_keys()).collect();
        let (buckets, answers) = get_from_parts(&self.series.client, parts, self.mode, &mut self.observe).await?;
        let hits = compute(move || search.finish(&buckets.iter().map(Vec::as_slice).collect::<Vec<_>>())).await?;
        let (matched, values) =
            hits.map_err(Error::of_list)?.into_iter().map(|hit| hit.map(|hit| (hit.entry, hit.value)).unzip()).unzip();
        Ok(SeriesAnswers { answers: answers.with_values(values, edition.value_type()), edition, matched })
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
