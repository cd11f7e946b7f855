//! Holds what has arrived for a lookup, and decrypts or decodes it once no request can follow.

use std::sync::Arc;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use silhouette_pir::Decryptor;

use super::{CachedRound, Cost, Method, Source, Traffic, queries::UnopenedAnswers};
use crate::{Error, compute::compute_here_if};

/// This many lookups in a download take well under a millisecond. Their time follows their number on any thread.
const BRIEF_LOOKUPS: usize = 256;

/// The value of each key in one round.
type Values = Vec<Option<Vec<u8>>>;

/// What has arrived for some keys, before anything is decrypted or decoded. Dropping it erases the secrets of its queries.
pub(crate) struct Delivery {
    pub(super) keys: Vec<Vec<u8>>,
    /// At least one.
    pub(super) rounds: Vec<Arc<CachedRound>>,
    /// The answers, and the decryptor of each round; `None` if the encodings were downloaded instead.
    pub(super) answers: Option<(Vec<UnopenedAnswers>, Arc<[Decryptor]>)>,
    pub(super) traffic: Traffic,
}

impl Delivery {
    /// Finds the values of each round, and the cost of all deliveries together. This comes after the last request, so neither their
    /// content nor the time that decryption takes can influence one. Answers to dummies are decrypted as well, so that the time
    /// until the next call does not depend on the number of keys either.
    pub(crate) async fn open_all(deliveries: Vec<Self>, source: &Source) -> Result<(Vec<Values>, Cost), Error> {
        let (mut values, mut cost) = (Vec::new(), Cost { method: Method::Queries, traffic: Traffic::default() });
        for delivery in deliveries {
            cost.method = if delivery.answers.is_some() { Method::Queries } else { Method::Download };
            cost.traffic.queries += delivery.traffic.queries;
            cost.traffic.bytes_sent += delivery.traffic.bytes_sent;
            cost.traffic.bytes_received += delivery.traffic.bytes_received;
            values.extend(delivery.open(source.network.settings().queries_in_flight).await?);
        }
        Ok((values, cost))
    }

    /// Decrypts the answers of `concurrency` calls at a time.
    async fn open(self, concurrency: usize) -> Result<Vec<Values>, Error> {
        let Self { keys, rounds, answers, .. } = self;
        let Some((answers, decryptors)) = answers else {
            let is_brief = keys.len() * rounds.len() <= BRIEF_LOOKUPS;
            let decode = move |round: Arc<CachedRound>| Some(round.encoding.get()?.get_all(&keys));
            let values: Option<_> = compute_here_if(is_brief, move || rounds.into_iter().map(decode).collect()).await?;
            return values.ok_or_else(|| Error::inconsistent("the encoding", "it is missing from the cache"));
        };
        let open = move |of_call: UnopenedAnswers| of_call.open(Arc::clone(&decryptors));
        let opened = stream::iter(answers).map(open).buffered(concurrency).try_concat().await?;
        let mut values = vec![Values::new(); rounds.len()];
        for of_key in opened.into_iter().take(keys.len()) {
            values.iter_mut().zip(of_key).for_each(|(of_round, value)| of_round.push(value));
        }
        Ok(values)
    }
}
