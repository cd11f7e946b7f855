//! Refuses a hashed list before anything is uploaded, and warns of one that readers may not expect.

use std::time::{Duration, SystemTime};

use silhouette_lists::List;

use super::Publisher;
use crate::{Error, Reason, Round, ValueType, series::replacing::has_halved};

const NUMBER_BYTES: usize = size_of::<u64>();

impl Publisher {
    pub(super) fn check_options(&self, list: &List) -> Result<(), Error> {
        let has_numbers = matches!(self.value_type, Some(ValueType::I64 | ValueType::U64 | ValueType::F64));
        let problem = if self.validity.is_some() && self.key.is_none() {
            "only a signature has a validity, and no key was given to sign the list"
        } else if self.validity == Some(Duration::ZERO) {
            "with a validity of 0, the signature would expire at once"
        } else if has_numbers && list.kept() > 0 && list.value_lengths() != (NUMBER_BYTES..=NUMBER_BYTES) {
            "the values are numbers, so every entry needs a value of 8 bytes"
        } else {
            return Ok(());
        };
        Err(Error::InvalidArgument(problem.to_owned()))
    }

    /// Refuses a list that looks like a failed download, or that the readers of the list in service would refuse.
    pub(super) fn check_successor(&self, list: &List, in_service: Option<&Round>) -> Result<(), Error> {
        let entries = list.summary().entries;
        let too_short = |problem: String| {
            Err(Error::precondition(Reason::ListTooShort, format!("nothing was published: {problem}")))
        };
        match self.min_keys {
            Some(least) if entries < least => {
                return too_short(format!("the list has {entries} entries, and --min-keys demands {least}"));
            }
            None if entries == 0 => {
                return too_short("the list is empty; if that is right, pass --min-keys 0".to_owned());
            }
            _ => {}
        }
        let Some(round @ Round { id, .. }) = in_service else { return Ok(()) };
        let Some(previous) = round.hashed_list() else {
            let problem = format!(
                "nothing was published: this client cannot read the manifest of {id}, so it cannot compare the lists; update it"
            );
            return Err(Error::precondition(Reason::ClientTooOld, problem));
        };
        if self.min_keys.is_none() && has_halved(entries, previous.entries) {
            return too_short(format!(
                "the list has {entries} entries, but {id} has about {}, so its download may have been cut off; if the list is \
                 complete, pass --min-keys {entries}",
                previous.entries
            ));
        }
        let warnings = &self.series.client.network.warnings;
        match (previous.signature, &self.key) {
            (Some(_), None) => {
                let problem = format!(
                    "nothing was published: {id} is signed, and its readers would refuse a list that is not; pass --sign-with, \
                     or first run `silhouettectl series delete {}`",
                    self.series.name
                );
                return Err(Error::precondition(Reason::ListNotSigned, problem));
            }
            (Some(signature), Some(key)) if signature.signer != key.public_key() => warnings.add(&format!(
                "{id} is signed with another key; readers will refuse the new list unless they have the public key {}",
                key.public_key()
            )),
            _ => {}
        }
        if previous.signature.is_some_and(|signature| signature.signed_at > SystemTime::now()) {
            warnings.add(&format!(
                "{id} was signed at a time that this computer's clock has not reached; check both clocks, since readers of that \
                 list will mark the new one as possibly old"
            ));
        }
        if previous.key_kind != list.kind() {
            warnings.add(&format!(
                "the keys of {id} are of the kind {}, but the new ones are {}",
                previous.key_kind,
                list.kind()
            ));
        }
        Ok(())
    }
}
