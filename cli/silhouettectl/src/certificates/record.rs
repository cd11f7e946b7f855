//! `issued.jsonl`: the record of what a folder has issued and revoked, one event per line. It holds no secrets.

use std::{
    fs,
    io::Write as _,
    os::unix::fs::{FileExt as _, OpenOptionsExt as _},
    time::SystemTime,
};

use serde::{Deserialize, Serialize};
use silhouette_tls::{Grant, Revocation};

use super::folder::Folder;
use crate::failure::Failure;

const FILE: &str = "issued.jsonl";

/// A line of the record. It is written before the certificate or token is handed out.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "camelCase")]
pub(crate) enum Event {
    Certificate(IssuedCertificate),
    Token(IssuedToken),
    /// The tokens before it are no longer valid.
    NewTokenKey,
    /// What a command has revoked, in the form of `revoked` in `access.yaml`.
    Revocation {
        entries: Vec<String>,
    },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct IssuedCertificate {
    /// The name of its directory.
    pub(super) name: String,
    /// Its holder, as in `NAME@TIME`; `None` for a company's certificate.
    pub(super) holder: Option<String>,
    pub(super) fingerprint: String,
    #[serde(with = "rfc3339")]
    pub(super) not_before: SystemTime,
    #[serde(with = "rfc3339")]
    pub(super) not_after: SystemTime,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct IssuedToken {
    pub(crate) id: String,
    #[serde(flatten)]
    pub(crate) grant: Grant,
    #[serde(with = "rfc3339")]
    pub(crate) expires: SystemTime,
}

/// The events of a folder, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Record {
    pub(crate) events: Vec<Event>,
    /// A warning about lines that could not be read, if there are any.
    pub(crate) damage: Option<String>,
}

impl Record {
    /// Reads the record. A folder that has none has an empty one.
    pub(crate) fn read(folder: &Folder) -> Result<Self, Failure> {
        if !folder.has(FILE) {
            return Ok(Self::default());
        }
        let content = folder.read_bytes(FILE)?;
        let text = String::from_utf8_lossy(&content);
        let (mut events, mut damaged) = (Vec::new(), Vec::new());
        for (number, line) in (1_usize..).zip(text.trim_start_matches('\u{feff}').lines()) {
            match serde_json::from_str(line) {
                Ok(event) => events.push(event),
                Err(_) if line.trim().is_empty() => {}
                Err(_) => damaged.push(number.to_string()),
            }
        }
        let damage = (!damaged.is_empty())
            .then(|| format!("{} is damaged; skipped line {}", folder.name_of(FILE), damaged.join(", ")));
        Ok(Self { events, damage })
    }

    /// Adds an event to the file. Several processes may do so at once.
    pub(crate) fn append(folder: &Folder, event: &Event) -> Result<(), Failure> {
        let path = folder.path().join(FILE);
        folder.change(&path, || {
            let mut file = fs::OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(&path)?;
            // On a local disk, one write that appends is atomic even without the lock.
            let _ = file.lock();
            let mut last = *b"\n";
            if let Some(offset) = file.metadata()?.len().checked_sub(1) {
                file.read_exact_at(&mut last, offset)?;
            }
            // A full disk may have cut the last line off.
            let start = if last == *b"\n" { "" } else { "\n" };
            file.write_all(format!("{start}{}\n", serde_json::to_string(event)?).as_bytes())?;
            file.sync_all()
        })
    }

    pub(super) fn certificates(&self) -> impl Iterator<Item = &IssuedCertificate> {
        self.events.iter().filter_map(|event| if let Event::Certificate(issued) = event { Some(issued) } else { None })
    }

    pub(crate) fn tokens(&self) -> impl Iterator<Item = &IssuedToken> {
        self.events.iter().filter_map(|event| if let Event::Token(issued) = event { Some(issued) } else { None })
    }

    /// Everything that commands have revoked.
    pub(crate) fn revocations(&self) -> impl Iterator<Item = Revocation> {
        let entries = self.events.iter().flat_map(|event| match event {
            Event::Revocation { entries } => entries.as_slice(),
            _ => &[],
        });
        entries.filter_map(|entry| entry.parse().ok())
    }
}

mod rfc3339 {
    use std::time::SystemTime;

    use serde::{Deserialize as _, Deserializer, Serializer, de::Error as _};

    pub(super) fn serialize<S: Serializer>(time: &SystemTime, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&humantime::format_rfc3339_seconds(*time))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<SystemTime, D::Error> {
        humantime::parse_rfc3339(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_was_cut_off_is_reported_and_spoils_no_other() {
        let directory = tempfile::tempdir().expect("a folder");
        let folder = Folder::new(directory.path().to_owned());
        folder.write(FILE, "{\"event\":\"newTokenKey\"}\r\n\n{\"event\":\"tok").expect("written");
        Record::append(&folder, &Event::NewTokenKey).expect("appended");
        let record = Record::read(&folder).expect("it can be read");
        assert_eq!(record.events.len(), 2);
        assert!(record.damage.is_some_and(|damage| damage.ends_with("skipped line 3")));
    }
}
