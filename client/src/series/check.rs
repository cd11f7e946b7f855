//! Checks keys against the newest list of a series, with a result for each.

use std::{
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
};

use silhouette_lists::Verdict;

use super::{Edition, GetNewest, Series, read::Found};
use crate::{Error, Method, Mode, Progress, Traffic, request::with_request_id};

const NO_PUBLIC_KEY: &str = "check needs the publisher's public key, since a list could otherwise be forged or expired; open the \
                             series with it (public_key= in Python, verified_by in Rust), or read an unsigned list with get";
const NO_KEYS: &str =
    "there are no keys to check; to hide that from the servers, ask for a number of lookups with exactly";

/// The result of [`Series::check`]. All verdicts come from one list.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct CheckedKeys {
    /// The list that was read.
    pub edition: Edition,
    /// A verdict for each key, in the order of the keys.
    pub verdicts: Vec<Verdict>,
    /// How the list was read.
    pub method: Method,
    /// How much data was transferred.
    pub traffic: Traffic,
}

impl fmt::Debug for CheckedKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CheckedKeys")
            .field("edition", &self.edition)
            .field("traffic", &self.traffic)
            .finish_non_exhaustive()
    }
}

impl Series {
    /// Gives each key its own verdict from the newest list: listed, unlisted, or invalid if it is not a key of the list's kind.
    /// The series must be [verified](Series::verified_by). Servers see the same requests whatever the verdicts are.
    ///
    /// ```no_run
    /// use silhouette_client::lists::Verdict;
    ///
    /// # async fn run(blocklist: silhouette_client::Series) -> Result<(), silhouette_client::Error> {
    /// for verdict in blocklist.check(["https://phishing.example/login", "#top"]).await?.verdicts {
    ///     match verdict {
    ///         Verdict::Listed(_) => println!("blocked"),
    ///         Verdict::Unlisted => println!("allowed"),
    ///         Verdict::Invalid(problem) => println!("not checked: {problem}"),
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// As [`Series::get_many`], except that an invalid key is not an error, and [`Error::InvalidArgument`] without a public key.
    /// A check of no keys is that error too, since it would pass for one that has found nothing, unless [`CheckKeys::exactly`] asks
    /// for lookups.
    pub fn check<'a, K: Into<Vec<u8>>>(&self, keys: impl IntoIterator<Item = K>) -> CheckKeys<'a> {
        CheckKeys(self.get_many(keys))
    }
}

/// Checks keys; made by [`Series::check`], started by `.await`.
#[derive(Debug)]
#[must_use = "it checks when it is awaited"]
pub struct CheckKeys<'a>(GetNewest<'a>);

impl<'a> CheckKeys<'a> {
    /// Makes exactly this many lookups, as [`GetMany::exactly`](crate::GetMany::exactly) does.
    pub fn exactly(self, lookups: u32) -> Self {
        Self(self.0.exactly(lookups))
    }

    /// Sets how the list is read, in place of [`Series::mode`].
    pub fn mode(self, mode: Mode) -> Self {
        Self(self.0.mode(mode))
    }

    /// Sets a callback for progress, in bytes transferred.
    pub fn on_progress(self, observe: impl FnMut(Progress) + Send + 'a) -> Self {
        Self(self.0.on_progress(observe))
    }
}

impl<'a> IntoFuture for CheckKeys<'a> {
    type Output = Result<CheckedKeys, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(mut self) -> Self::IntoFuture {
        with_request_id(async move {
            if self.0.series.public_keys.is_empty() {
                return Err(Error::InvalidArgument(NO_PUBLIC_KEY.to_owned()));
            }
            if self.0.lookups() == 0 && self.0.keys.is_empty() {
                return Err(Error::InvalidArgument(NO_KEYS.to_owned()));
            }
            let Found { edition, verdicts, cost } = self.0.find().await?;
            Ok(CheckedKeys { edition, verdicts, method: cost.method, traffic: cost.traffic })
        })
    }
}
