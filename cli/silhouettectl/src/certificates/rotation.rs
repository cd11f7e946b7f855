//! Replaces a folder's authority, in three steps.
//!
//! `rotation.json` records each step before its first write and again after its last. A step that was interrupted is
//! run again from its beginning, and every write in it can be repeated.

#[cfg(test)]
mod tests;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use silhouette_tls::{Authority, Certificate, Issued};

use super::{
    access::AccessFile,
    folder::{AUTHORITY_VALID, Folder},
    holders::Holders,
    migration::replaced_authority,
};
use crate::failure::Failure;

const FILE: &str = "rotation.json";
const NEXT_KEY: &str = "ca-next.key";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Step {
    /// Creates a new authority, which everyone is to trust beside the old one.
    Trust,
    /// Lets the new authority issue every certificate again.
    Issue,
    /// Removes the old authority.
    Finish,
}

/// The content of `rotation.json`. Authorities are named by their fingerprints.
#[derive(Debug, Serialize, Deserialize)]
struct State {
    /// The authority that is being replaced, or that the next rotation will replace.
    authority: String,
    /// The one that replaces it.
    successor: Option<String>,
    /// The last step that was begun; `None` between rotations.
    step: Option<Step>,
    /// Whether that step has made all of its changes.
    complete: bool,
}

impl State {
    const fn at_rest(authority: String) -> Self {
        Self { authority, successor: None, step: None, complete: true }
    }

    fn read(folder: &Folder) -> Result<Option<Self>, Failure> {
        let damaged = |error| {
            let file = folder.name_of(FILE);
            Failure::Usage(format!("{file} is damaged: {error}; restore it, or delete it to go by the other files"))
        };
        folder.has(FILE).then(|| serde_json::from_str(&folder.read(FILE)?).map_err(damaged)).transpose()
    }

    fn write(&self, folder: &Folder) -> Result<(), Failure> {
        let text = serde_json::to_string_pretty(self).map_err(|error| Failure::Document(error.to_string()))?;
        folder.write(FILE, &format!("{text}\n"))
    }
}

/// Records the authority of a new folder, so that no other one in `ca.crt` is ever taken for one that it has replaced.
pub(super) fn record_first_authority(folder: &Folder, authority: &Authority) -> Result<(), Failure> {
    State::at_rest(fingerprint(authority)).write(folder)
}

/// Whether an authority has been recorded in a folder.
pub(super) fn is_recorded(folder: &Folder) -> Result<bool, Failure> {
    Ok(State::read(folder)?.is_some())
}

/// The step that a folder takes next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rotation {
    pub(super) step: Step,
    /// Whether the step was begun before. The nodes were ready for it then.
    pub(super) resumes: bool,
    /// The fingerprint of the authority that is replaced.
    pub(super) old: String,
    /// The fingerprint of the one that replaces it, once there is one.
    pub(super) new: Option<String>,
}

impl Rotation {
    /// Finds the next step. The keys must bear the recorded step out: files get restored from backups, and the record
    /// may be missing.
    pub(super) fn next(folder: &Folder) -> Result<Self, Failure> {
        let (authority, trusted) = (folder.authority()?, folder.trusted()?);
        let present = fingerprint(&authority);
        let next = folder.authority_of(NEXT_KEY).ok().as_ref().map(fingerprint);
        let state = State::read(folder)?.unwrap_or_else(|| {
            State::at_rest(
                replaced_authority(authority.certificate(), next.as_ref(), &trusted).unwrap_or(&present).to_owned(),
            )
        });
        let begun = state.step.filter(|_| !state.complete);
        let rotation = |step, old: &str, new| Self { step, resumes: begun == Some(step), old: old.to_owned(), new };
        let has_issued = matches!(state.step, Some(Step::Issue | Step::Finish));
        let is_replaced = state.authority != present;
        let is_trusted = trusted.iter().any(|known| known.fingerprint.as_str() == state.authority);
        Ok(match next {
            Some(next) if begun == Some(Step::Trust) && next != present => rotation(Step::Trust, &present, Some(next)),
            Some(next) if next != present => rotation(Step::Issue, &present, Some(next)),
            // The step was interrupted after it had replaced ca.key.
            _ if is_replaced && (next.is_some() || begun == Some(Step::Issue)) => {
                Self { resumes: true, ..rotation(Step::Issue, &state.authority, Some(present)) }
            }
            _ if is_replaced && (is_trusted || has_issued) => rotation(Step::Finish, &state.authority, Some(present)),
            _ if has_issued => {
                return Err(Failure::Usage(format!(
                    "{} is the key of the CA that is being replaced, and the new one's is missing; restore that \
                     as {NEXT_KEY} and its certificate in ca.crt, or delete {FILE} to start over",
                    folder.name_of("ca.key")
                )));
            }
            _ => rotation(Step::Trust, &present, None),
        })
    }

    /// Takes the step. New certificates are `valid` this long.
    pub(super) fn run(&self, folder: &Folder, valid: Duration) -> Result<(), Failure> {
        let holders = Holders::read(folder, AccessFile::read(folder)?.revocations())?;
        let mut state =
            State { authority: self.old.clone(), successor: self.new.clone(), step: Some(self.step), complete: false };
        if self.step == Step::Trust && self.new.is_none() {
            forget_abandoned_successor(folder)?;
        }
        state.write(folder)?;
        match self.step {
            Step::Trust if self.new.is_none() => state.successor = Some(trust(folder)?),
            Step::Trust => {}
            Step::Issue => issue(&holders, valid)?,
            Step::Finish => folder.rewrite("ca.crt", split_off(&folder.read("ca.crt")?, &self.old).1.as_bytes())?,
        }
        folder.copy_shared_files()?;
        match self.step {
            Step::Finish => State::at_rest(fingerprint(&folder.authority()?)).write(folder),
            _ => State { complete: true, ..state }.write(folder),
        }
    }
}

/// Removes the new authority of an earlier first step whose key is gone. It has issued nothing.
fn forget_abandoned_successor(folder: &Folder) -> Result<(), Failure> {
    match State::read(folder)? {
        Some(State { step: Some(Step::Trust), successor: Some(abandoned), .. })
            if abandoned != fingerprint(&folder.authority()?) =>
        {
            folder.rewrite("ca.crt", split_off(&folder.read("ca.crt")?, &abandoned).1.as_bytes())
        }
        _ => Ok(()),
    }
}

/// Creates the new authority, and returns its fingerprint.
fn trust(folder: &Folder) -> Result<String, Failure> {
    let Issued { certificate, key } = Authority::create(folder.authority()?.cluster(), AUTHORITY_VALID)?;
    folder.write_secret(NEXT_KEY, &key)?;
    folder.rewrite("ca.crt", format!("{}\n{certificate}", folder.read("ca.crt")?.trim_end()).as_bytes())?;
    Ok(fingerprint(&folder.authority_of(NEXT_KEY)?))
}

fn issue(holders: &Holders<'_>, valid: Duration) -> Result<(), Failure> {
    let folder = holders.folder;
    let key_file = if folder.has(NEXT_KEY) { NEXT_KEY } else { "ca.key" };
    let authority = folder.authority_of(key_file)?;
    for entry in holders.entries.iter().filter(|entry| !holders.is_revoked(entry)) {
        if holders.is_own(&authority, entry)? {
            holders.renew(&authority, entry, valid)?;
        }
    }
    folder.write_secret("ca.key", &folder.read(key_file)?)?;
    // openssl and `replaced_authority` take the first certificate for that of ca.key.
    let (new, others) = split_off(&folder.read("ca.crt")?, &fingerprint(&authority));
    folder.rewrite("ca.crt", format!("{new}{others}").as_bytes())?;
    folder.remove(NEXT_KEY)
}

/// Takes a certificate out of a PEM file. Returns its text, and all other text: authorities, CRLs and comments.
fn split_off(pem: &str, fingerprint: &str) -> (String, String) {
    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    const END: &str = "-----END CERTIFICATE-----";
    let (mut found, mut others, mut rest) = (String::new(), String::new(), pem);
    while let Some(end) = rest.find(END).map(|at| at + END.len()) {
        let (before, block) = rest[..end].split_at(rest[..end].rfind(BEGIN).unwrap_or(end));
        others.push_str(before);
        rest = &rest[end..];
        let parsed = Certificate::read_all("ca.crt", block.as_bytes());
        if parsed.is_ok_and(|parsed| parsed[0].fingerprint.as_str() == fingerprint) {
            found = format!("{block}\n");
            rest = rest.trim_start_matches(['\r', '\n']);
        } else {
            others.push_str(block);
        }
    }
    (found, others + rest)
}

fn fingerprint(authority: &Authority) -> String {
    authority.certificate().fingerprint.to_string()
}
