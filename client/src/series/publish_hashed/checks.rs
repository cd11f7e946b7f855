//! Refuses a hashed list before anything is uploaded, and warns of one that readers may not expect.

use std::time::{Duration, SystemTime};

use humantime::{format_duration, format_rfc3339_seconds};
use silhouette_lists::{List, Manifest, PublicKey, Signature};
use silhouette_pir::okvs::MIN_CAPACITY;

use super::{PublishHashed, Publisher};
use crate::{
    Error, HashedList, Reason, Round, ValueType,
    series::{
        hashed::unix_ms,
        safeguards::{Suspicion, check_min_keys, judge_source, too_short},
    },
};

/// Clocks that are kept in time differ by far less.
const TOLERATED_SKEW: Duration = Duration::from_mins(5);

/// Other validities are probably mistakes, such as `3m` for three months.
const SHORTEST_USUAL_VALIDITY: Duration = Duration::from_hours(1);
const LONGEST_USUAL_VALIDITY: Duration = Duration::from_hours(366 * 24);

const NUMBER_BYTES: usize = size_of::<u64>();

impl Publisher {
    pub(super) fn check_options(&self, list: &List) -> Result<(), Error> {
        if let Some(expected) = self.hashed.public_key {
            PublishHashed::check_signer(self.hashed.key.as_ref(), expected)?;
        }
        let has_numbers = self.options.value_type.is_some_and(ValueType::is_number);
        let problem = if self.hashed.validity.is_some() && self.hashed.key.is_none() {
            "a validity period applies only to a signature, but no key was given to sign the list"
        } else if self.hashed.validity == Some(Duration::ZERO) {
            "with a validity of 0, the signature would expire at once"
        } else if has_numbers && list.kept() > 0 && list.value_lengths() != (NUMBER_BYTES..=NUMBER_BYTES) {
            "the values are numbers, so every entry needs a value of 8 bytes"
        } else {
            return Ok(());
        };
        Err(Error::InvalidArgument(problem.to_owned()))
    }

    /// Refuses to sign a list that readers with the node's time would refuse. The node's time is never signed, since a lying node
    /// could then extend a list's life.
    pub(super) fn check_clock(&self, node_time: SystemTime) -> Result<(), Error> {
        let Some(signing) = self.signing() else { return Ok(()) };
        let signature = Signature {
            signer: signing.key.public_key(),
            signed_ms: signing.signed_ms,
            expires_ms: signing.expires_ms,
        };
        let (node_ms, own_ms) = (unix_ms(node_time), signing.signed_ms);
        let [own, of_node] = [SystemTime::now(), node_time].map(format_rfc3339_seconds);
        let clocks = format!("this computer's clock shows {own}, but the node's shows {of_node}");
        if signature.check_times(&self.series.name, node_ms).is_err() {
            let problem = format!(
                "nothing was published: {clocks}, so readers would refuse the signature; correct the wrong clock"
            );
            return Err(Error::precondition(Reason::WrongClock, problem));
        }
        if Duration::from_millis(own_ms.abs_diff(node_ms)) >= TOLERATED_SKEW {
            self.warn(&format!(
                "{clocks}; correct the wrong clock, or signatures may expire early, and readers may mark lists as possibly old"
            ));
        }
        Ok(())
    }

    pub(super) fn warn_of_unusual_validity(&self) {
        match self.hashed.validity {
            Some(short) if short < SHORTEST_USUAL_VALIDITY => self.warn(&format!(
                "the signature is valid for less than an hour ({}); readers get errors unless the list is published again by then",
                format_duration(short)
            )),
            Some(long) if long > LONGEST_USUAL_VALIDITY => self.warn(
                "the signature is valid for more than a year; a server can replay this list until then, even after a rollback",
            ),
            _ => {}
        }
    }

    pub(super) fn warn(&self, warning: &str) {
        self.series.client.network.warnings.add(warning);
    }

    /// Refuses a list that looks like a failed download, or that the readers of the list in service would refuse.
    /// `manifest` is that of the list in service, if this client can read it. If the new list is suspiciously short but may
    /// be published, returns the rough length of that list.
    pub(super) fn check_successor(
        &self,
        list: &List,
        in_service: Option<&Round>,
        manifest: Option<&Manifest>,
    ) -> Result<Option<u64>, Error> {
        self.check_sources(list, manifest)?;
        let entries = list.summary().entries;
        check_min_keys(entries, self.options.min_keys)?;
        if self.options.min_keys.is_none() && entries == 0 {
            return Err(too_short("the list is empty; if that is right, pass --min-keys 0"));
        }
        let Some(Round { id, .. }) = in_service else { return Ok(None) };
        let Some(manifest) = manifest else {
            let problem = format!(
                "nothing was published: this client cannot read the manifest of {id}, so it cannot compare the lists; update it"
            );
            return Err(Error::precondition(Reason::ClientTooOld, problem));
        };
        let previous = HashedList::of(manifest);
        let previous_entries =
            manifest.rough_entries().or(Some(previous.entries).filter(|bound| *bound > MIN_CAPACITY));
        let shrunk_from = self.series.check_shrinkage(entries, self.options.min_keys, id, previous_entries)?;
        match (previous.signature, &self.hashed.key) {
            (Some(_), None) => {
                let problem = format!(
                    "nothing was published: {id} is signed, and its readers would refuse a list that is not; pass --sign-with, \
                     or first run `silhouettectl series delete {}`",
                    self.series.name
                );
                return Err(Error::precondition(Reason::ListNotSigned, problem));
            }
            (Some(signature), Some(key)) if signature.signer != key.public_key() => {
                self.check_new_signer(id, key.public_key())?;
            }
            _ => {}
        }
        if previous.signature.is_some_and(|signature| signature.signed_at > SystemTime::now()) {
            self.warn(&format!(
                "{id} was signed in the future, according to this computer's clock; check both clocks, since readers of that \
                 list will mark the new one as possibly old"
            ));
        }
        let (old, new) = (previous.key_kind, list.kind());
        if old != new {
            self.warn(&format!("the keys of {id} are of the kind {old}, but the new ones are {new}"));
        }
        Ok(shrunk_from)
    }

    /// Refuses another signer than that of the list in service, unless the publisher has named its public key.
    fn check_new_signer(&self, previous_id: &str, signer: PublicKey) -> Result<(), Error> {
        let problem = format!(
            "{previous_id} is signed with another key; readers will refuse the new list unless they have the public key {signer}"
        );
        if self.hashed.public_key.is_none() && !self.series.public_keys.contains(&signer) {
            let problem = format!(
                "nothing was published: {problem}; sign with the right key, or confirm the new one with --public-key"
            );
            return Err(Error::precondition(Reason::WrongSigner, problem));
        }
        self.warn(&problem);
        Ok(())
    }

    /// Refuses a list of which one source looks like a failed download, although the others may hide that in the total.
    fn check_sources(&self, list: &List, manifest: Option<&Manifest>) -> Result<(), Error> {
        let (key, entries) = (self.hashed.key.as_ref(), list.summary().entries);
        if let Some(problem) = list.too_many_bad_rows().filter(|_| self.options.min_keys.is_none()) {
            return Err(too_short(&format!(
                "{problem}; check the download, or publish the rest with --min-keys {entries}"
            )));
        }
        for source in list.source_sizes(manifest, key) {
            match judge_source(&source, entries) {
                Some(Suspicion::Serious(problem)) if self.options.min_keys.is_none() => {
                    return Err(too_short(&format!("{problem}; to publish it anyway, pass --min-keys {entries} once")));
                }
                Some(Suspicion::Serious(problem) | Suspicion::Slight(problem)) => self.warn(&problem),
                None => {}
            }
        }
        for warning in manifest.iter().flat_map(|manifest| list.allowlist_warnings(manifest, key)) {
            self.warn(&warning);
        }
        Ok(())
    }
}
