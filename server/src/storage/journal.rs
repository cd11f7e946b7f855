//! The journal of an open round: the publications that have changed since the round was last stored whole.
//!
//! A round's record lists all of its workers, so storing it for each publication would cost the square of their number.
//! Instead, each batch adds a page with the publications that it has changed. Pages are encrypted with the round's key,
//! and are removed when the round is next stored whole.

use std::collections::{BTreeSet, HashMap};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::{
    ids::{LogIndex, RoundUid, WorkerName},
    state::{Publication, Round, RoundRecord, RoundSecret},
};

/// Prefix of the keys of pages.
const JOURNAL: &[u8] = b"journal/";

/// A round is stored whole again once it has this many pages more than twice its publications. That bounds the journal,
/// and keeps the average cost of a page constant.
const SPARE_PAGES: u64 = 64;

/// The changes of one batch.
#[derive(Serialize, Deserialize)]
pub(super) struct Page {
    revision: LogIndex,
    /// `None` for a publication that was dropped.
    publications: Vec<(WorkerName, Option<Publication>)>,
}

impl Page {
    pub(super) fn of(round: &Round, workers: &BTreeSet<WorkerName>) -> Self {
        let with_publication = |worker: &WorkerName| (worker.clone(), round.secret.publications.get(worker).cloned());
        Self { revision: round.record.revision, publications: workers.iter().map(with_publication).collect() }
    }

    /// Brings a stored round up to date with this page.
    pub(super) fn replay(self, record: &mut RoundRecord, secret: &mut RoundSecret) {
        record.revision = self.revision;
        for (worker, publication) in self.publications {
            if let Some(Publication::Published(published)) = &publication {
                record.published.insert(worker.clone(), published.upload);
            }
            match publication {
                Some(publication) => secret.publications.insert(worker, publication),
                None => secret.publications.remove(&worker),
            };
        }
    }
}

/// How many pages each round has. They are numbered from 0, without gaps.
#[derive(Default)]
pub(super) struct Journals(Mutex<HashMap<RoundUid, u64>>);

impl Journals {
    /// Whether a round may get another page.
    pub(super) fn has_room(&self, round: &Round) -> bool {
        let pages = self.0.lock().get(&round.uid()).copied().unwrap_or_default();
        pages < 2 * round.secret.publications.len() as u64 + SPARE_PAGES
    }

    /// Counts another page, and returns its key.
    pub(super) fn add(&self, uid: RoundUid) -> Vec<u8> {
        let mut journals = self.0.lock();
        let pages = journals.entry(uid).or_default();
        *pages += 1;
        page_key(uid, *pages - 1)
    }

    /// Forgets the pages of a round, and returns their keys.
    pub(super) fn take(&self, uid: RoundUid) -> impl Iterator<Item = Vec<u8>> + use<> {
        (0..self.0.lock().remove(&uid).unwrap_or_default()).map(move |number| page_key(uid, number))
    }

    /// Forgets the pages of all rounds.
    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }
}

pub(super) fn page_key(uid: RoundUid, number: u64) -> Vec<u8> {
    [JOURNAL, &uid.0, &number.to_be_bytes()].concat()
}
