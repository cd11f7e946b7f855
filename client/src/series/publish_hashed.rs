//! The options for publishing a hashed list.

mod checks;
mod steps;

use std::{
    future::{Future, IntoFuture},
    pin::Pin,
    time::Duration,
};

use silhouette_lists::{DEFAULT_FINGERPRINT_BYTES, List, ListCost, PublicKey, SigningKey};
use steps::Upload;

use super::{ListPublication, Pruning, PublishedList, Series, hashed::one_in, publication::ListOptions};
use crate::{Error, Progress, Reason, RoundSpec, request::with_request_id};

/// What the publisher of a hashed list is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum PublishStep {
    /// It fills the buckets of a part. The other steps follow for each part.
    Filling {
        /// The number of the part, from 1.
        part: usize,
        /// The number of all parts.
        parts: usize,
    },
    /// It uploads the buckets. Progress is in bytes that are durable.
    Uploading(Progress),
    /// It waits while the nodes encode them.
    Encoding,
    /// It downloads the encoding, and then checks it before signing. Progress is in bytes.
    Checking(Progress),
}

/// Replaces the list of a series with a hashed one; made by [`Series::publish_hashed`], started by `.await`.
pub type PublishHashed<'a> = ListPublication<'a, HashedContent, PublishStep>;

/// The list of a [`PublishHashed`], and the options that only a hashed list has.
pub struct HashedContent {
    list: List,
    hashed: HashedOptions,
}

struct HashedOptions {
    key: Option<SigningKey>,
    public_key: Option<PublicKey>,
    validity: Option<Duration>,
    fingerprint_bytes: usize,
}

/// The series and the options of a publication, without the list, which its steps consume.
struct Publisher {
    series: Series,
    options: ListOptions,
    hashed: HashedOptions,
}

/// What publishing a hashed list would do; see [`PublishHashed::dry_run`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct HashedDryRun {
    /// The spec of the first part's round.
    pub spec: RoundSpec,
    /// What would happen to the earlier rounds.
    pub pruning: Pruning,
    /// As [`HashedList::parts`](crate::HashedList::parts).
    pub parts: usize,
    /// As [`HashedList::false_hits_one_in`](crate::HashedList::false_hits_one_in).
    pub false_hits_one_in: u64,
    /// What the list would cost its readers and nodes.
    pub cost: ListCost,
}

impl Series {
    /// Publishes a hashed list, waits until readers get it, and [deletes](Pruning) all earlier lists but one. Readers find
    /// its keys however they are spelt, and notice a damaged answer. A series cannot mix hashed and unhashed lists.
    ///
    /// A list that exceeds 1,400 MiB or the cluster's `max_bytes_per_round` is published as up to 16 rounds, its parts.
    /// Their number is the one that makes a first lookup cheapest.
    ///
    /// [`Series`] has an example.
    ///
    /// # Errors
    /// Before anything is uploaded, [`Error::Precondition`] with `LIST_TOO_SHORT` (see [`ListPublication::min_keys`]),
    /// `LIST_NOT_SIGNED` if only the list in service is signed, `WRONG_SIGNER`, `WRONG_CLOCK` if readers with the node's time would
    /// refuse the signature, `SERIES_MIXED`, or `ROUND_TOO_LARGE`; and
    /// [`Error::Refused`] with `MEMORY_BUDGET_EXCEEDED`. Afterwards, `LIST_REPLACED` if another publisher came first, and
    /// [`Error::Inconsistent`] if the nodes have not encoded what was published. In all these cases, the previous list stays
    /// in service.
    pub fn publish_hashed<'a>(&self, list: List) -> PublishHashed<'a> {
        let hashed =
            HashedOptions { key: None, public_key: None, validity: None, fingerprint_bytes: DEFAULT_FINGERPRINT_BYTES };
        PublishHashed::new(self, HashedContent { list, hashed })
    }
}

impl PublishHashed<'_> {
    /// Signs the list, so that readers can [verify](Series::verified_by) it. The publisher first downloads and checks the round.
    pub fn sign_with(mut self, key: SigningKey) -> Self {
        self.content.hashed.key = Some(key);
        self
    }

    /// Fails with `WRONG_SIGNER` unless the list is signed for this key, which the readers have. Without it, the signing key must
    /// be that of the list in service, or one that this series [verifies by](Series::verified_by).
    pub fn public_key(mut self, key: PublicKey) -> Self {
        self.content.hashed.public_key = Some(key);
        self
    }

    /// Makes the check of [`PublishHashed::public_key`] on its own, for example before a long download.
    pub fn check_signer(key: Option<&SigningKey>, expected: PublicKey) -> Result<(), Error> {
        let found = match key.map(SigningKey::public_key) {
            Some(signer) if signer == expected => return Ok(()),
            Some(signer) => format!("the signing key has the public key {signer}"),
            None => "no signing key was given".to_owned(),
        };
        let problem = format!(
            "nothing was published: {found}, but readers expect {expected}; sign with the right key, or change the expected key \
             once all readers have the new one"
        );
        Err(Error::precondition(Reason::WrongSigner, problem))
    }

    /// Sets how long the signature is valid; seven days by default. A server can replay the list for this long.
    pub fn valid_for(mut self, validity: Duration) -> Self {
        self.content.hashed.validity = Some(validity);
        self
    }

    /// Sets the length of each key's fingerprint: 5 to 16 bytes, and 10 by default. Five bytes halve the nodes' memory, but
    /// give a false positive about once in 200 million lookups. That suits passwords, but not a list that grants access.
    /// If an exception exempts part of an entry, a length below ten is raised to ten, with a warning.
    pub fn fingerprint_bytes(mut self, bytes: u8) -> Self {
        self.content.hashed.fingerprint_bytes = bytes.into();
        self
    }

    /// Checks the list, and changes nothing. Only publishing it shows whether the nodes have enough memory.
    pub async fn dry_run(self) -> Result<HashedDryRun, Error> {
        let publisher = Publisher { series: self.series, options: self.options, hashed: self.content.hashed };
        let Upload { earlier, plan, spec, successor, .. } = publisher.prepare(self.content.list).await?;
        let pruning = publisher.series.foresee_pruning(earlier, &spec, successor);
        Ok(HashedDryRun {
            spec,
            pruning,
            parts: plan.parts().len(),
            false_hits_one_in: one_in(plan.false_hit_rate()),
            cost: plan.cost(),
        })
    }
}

impl<'a> IntoFuture for PublishHashed<'a> {
    type Output = Result<PublishedList, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { series, options, content: HashedContent { list, hashed }, mut observe } = self;
        let publisher = Publisher { series, options, hashed };
        with_request_id(async move { Box::pin(publisher.publish(list, &mut observe)).await })
    }
}
