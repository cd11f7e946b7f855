//! Obtains Ready rounds that this member does not have: from disk, or else from other members, newest first.
//!
//! Files are fetched in parts. If a source fails, the received parts are kept and the next source continues from there.
//! The complete file is checked against the agreed digest. If that differs, the whole file is fetched again, starting with
//! another source. A file is gathered in memory: its key follows the agreed digest, so writing other bytes would reuse a nonce.

use std::{io::ErrorKind, ops::RangeInclusive, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use silhouette_pir::{hint_digest, okvs::file_hasher};
use silhouette_proto::v1::{EncodingFile, FetchEncodingRequest};
use tokio::{
    sync::{mpsc, watch},
    task::{JoinError, spawn_blocking},
    time::{Instant, sleep, sleep_until, timeout},
};
use tonic::Status;

use super::{
    damage::DamageTracker,
    files::EncodingFiles,
    held::{FileDigests, Format, HeldRound, MismatchError, RoundFile, check_digest},
    inspection::{Inspection, StoredFiles},
    loader::Loader,
    pool::ExceedsBudget,
    work::MissingRound,
};
use crate::{
    consensus::Consensus,
    ids::{Digest, MemberId, RoundUid},
    state::State,
    storage::StorageError,
    transport::BulkPeer,
};

/// Maximum bytes fetched per second: half of a 1 Gbit/s network, so that the other half is left for appends and
/// queries.
const BYTES_PER_SECOND: u64 = 64 << 20;
/// A source whose disk hangs still answers the connection's pings, and other jobs may be waiting for the memory of the fetch.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// First pause after a round could not be obtained ...
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// ... which doubles up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// Why an attempt to obtain a round failed.
#[derive(Debug, thiserror::Error)]
enum FetchError {
    /// The round is no longer Ready.
    #[error("the round is no longer needed")]
    Obsolete,
    /// No source sent the complete file.
    #[error("no member could send the {file}: {last}")]
    Sources { file: &'static str, last: Status },
    /// The received files are not the agreed ones.
    #[error(transparent)]
    Mismatch(#[from] MismatchError),
    /// The files were written, and are gone again.
    #[error("the fetched files cannot be read back")]
    Unreadable,
    #[error(transparent)]
    Memory(#[from] ExceedsBudget),
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// Reading or checking the files was interrupted.
    #[error("interrupted: {0}")]
    Interrupted(#[from] JoinError),
}

/// The result of looking for a missing round.
pub(super) enum Arrival {
    Held(Box<HeldRound>),
    /// The round is not on disk. It is being fetched, which may take a while.
    NotOnDisk(RoundUid),
}

/// Obtains missing rounds.
pub(super) struct Fetcher {
    consensus: Consensus,
    loader: Arc<Loader>,
    damages: Arc<DamageTracker>,
    /// Number of failures so far; it rotates the order of sources.
    failures: usize,
}

impl Fetcher {
    pub(super) fn new(consensus: Consensus, loader: Arc<Loader>, damages: Arc<DamageTracker>) -> Self {
        Self { consensus, loader, damages, failures: 0 }
    }

    /// Obtains the rounds in `missing`, whenever the list changes, and sends them to `arrived`.
    pub(super) async fn run(mut self, mut missing: watch::Receiver<Vec<MissingRound>>, arrived: mpsc::Sender<Arrival>) {
        let mut pause = FIRST_PAUSE;
        loop {
            let list = missing.borrow_and_update().clone();
            let mut failed = false;
            for round in list {
                let uid = round.uid;
                match self.obtain(round, &arrived).await {
                    Ok(round) => {
                        if arrived.send(Arrival::Held(Box::new(round))).await.is_err() {
                            return;
                        }
                    }
                    Err(FetchError::Obsolete) => {}
                    Err(error) => {
                        tracing::info!(%uid, %error, "could not obtain an encoding; trying again");
                        failed = true;
                        self.failures = self.failures.wrapping_add(1);
                    }
                }
            }
            let changed = if failed {
                timeout(pause, missing.changed()).await.unwrap_or(Ok(()))
            } else {
                missing.changed().await
            };
            pause = if failed { LONGEST_PAUSE.min(pause * 2) } else { FIRST_PAUSE };
            if changed.is_err() {
                return;
            }
        }
    }

    async fn obtain(&self, missing: MissingRound, arrived: &mpsc::Sender<Arrival>) -> Result<HeldRound, FetchError> {
        let MissingRound { uid, agreed, mut sources } = missing;
        let format = agreed_format(&self.consensus.state(), uid, agreed).ok_or(FetchError::Obsolete)?;
        // The list may be out of date, and this member may have encoded the round since.
        if self.loader.registry.get(uid).is_some() {
            return Err(FetchError::Obsolete);
        }
        match self.find_on_disk(uid, format, agreed).await {
            Ok(Some(round)) => return Ok(round),
            Ok(None) => arrived.send(Arrival::NotOnDisk(uid)).await.map_err(|_| FetchError::Obsolete)?,
            // The round is not lost. But another member's copy can replace a file that belongs to another user.
            Err(FetchError::Storage(StorageError::File { source, .. }))
                if source.kind() == ErrorKind::PermissionDenied => {}
            Err(error) => return Err(error),
        }
        let turn = self.failures.checked_rem(sources.len()).unwrap_or(0);
        sources.rotate_left(turn);
        let fetched = self.fetch_files(uid, &sources, format, agreed).await?;
        let round = self.complete(uid, fetched).await?.ok_or(FetchError::Unreadable)?;
        tracing::info!(%uid, "fetched the encoding");
        Ok(round)
    }

    /// Returns a round if its encoding is on disk.
    async fn find_on_disk(
        &self,
        uid: RoundUid,
        format: Format,
        agreed: FileDigests,
    ) -> Result<Option<HeldRound>, FetchError> {
        self.complete(uid, self.inspect(uid, move |inspection| inspection.find(&format, agreed)).await?).await
    }

    /// Computes a hint that is missing, and makes sure that the files stay on disk.
    async fn complete(&self, uid: RoundUid, files: StoredFiles) -> Result<Option<HeldRound>, FetchError> {
        let held = match files {
            StoredFiles::Both(held) => held,
            StoredFiles::NoEncoding => return Ok(None),
            StoredFiles::OnlyEncoding(held) => {
                let threads = self.loader.threads;
                let _permit = self.loader.pool.acquire(held.loading_bytes(threads)).await?;
                let restored = self.inspect(uid, move |inspection| inspection.restore_hint(&held, threads)).await?;
                let Some(table) = restored else { return Ok(None) };
                table.held()
            }
        };
        self.inspect(uid, |inspection| inspection.files.sync_names()).await?;
        // After a power cut, files are kept only if the stored state names them.
        self.consensus.sync_state().await?;
        Ok(Some(held))
    }

    async fn inspect<T: Send + 'static>(
        &self,
        uid: RoundUid,
        work: impl FnOnce(Inspection<'_>) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, FetchError> {
        let (files, damages) = (Arc::clone(&self.loader.files), Arc::clone(&self.damages));
        Ok(spawn_blocking(move || work(Inspection { files: &files, damages: &damages, uid })).await??)
    }

    /// Fetches, checks and writes the encoding, and the hint if any member sends it.
    async fn fetch_files(
        &self,
        uid: RoundUid,
        sources: &[MemberId],
        format: Format,
        agreed: FileDigests,
    ) -> Result<StoredFiles, FetchError> {
        self.loader.files.check_room(format.max_bytes())?;
        // Ask first whether any source has the round, or one that is lost would evict tables at every attempt.
        let shares = self.loader.pool.shares();
        if !shares.is_small(format.max_bytes()) {
            let nothing = 0..=0;
            self.fetch(uid, sources, EncodingFile::Encoding, agreed.encoding, nothing).await?;
        }
        let _permit = self.loader.pool.acquire(format.max_bytes()).await?;
        let encoding = self
            .fetch(uid, sources, EncodingFile::Encoding, agreed.encoding, format.sizes(RoundFile::Encoding))
            .await?;
        // If no member sends the hint, it is computed: that takes longer but needs no other member.
        let hint = self.fetch(uid, sources, EncodingFile::Hint, agreed.hint, format.sizes(RoundFile::Hint)).await.ok();
        let files = Arc::clone(&self.loader.files);
        spawn_blocking(move || store(&files, uid, (&format, agreed), &encoding, hint.as_deref())).await?
    }

    /// Fetches a file with one of these sizes, from one source after another, for as long as any of them sends more.
    async fn fetch(
        &self,
        uid: RoundUid,
        sources: &[MemberId],
        file: EncodingFile,
        digest: Digest,
        sizes: RangeInclusive<u64>,
    ) -> Result<Bytes, FetchError> {
        let (mut partial, mut last) = (BytesMut::new(), Status::unavailable("there is no other member to ask"));
        loop {
            let received = partial.len();
            for source in sources {
                let Some(peer) = self.consensus.transport().bulk(*source) else { continue };
                match fetch_rest(peer, uid, file, digest, &sizes, &mut partial).await {
                    Ok(()) => return Ok(partial.freeze()),
                    Err(status) => {
                        tracing::debug!(%uid, %source, %status, "could not fetch a file from this member");
                        last = status;
                    }
                }
            }
            if partial.len() == received {
                let file = if file == EncodingFile::Hint { "hint" } else { "encoding" };
                return Err(FetchError::Sources { file, last });
            }
            sleep(FIRST_PAUSE).await;
        }
    }
}

/// Checks fetched files against the agreed digests, and writes them.
fn store(
    files: &EncodingFiles,
    uid: RoundUid,
    (format, agreed): (&Format, FileDigests),
    encoding: &[u8],
    hint: Option<&[u8]>,
) -> Result<StoredFiles, FetchError> {
    check_digest("encoding", Digest(*file_hasher().update(encoding).finalize().as_bytes()), agreed.encoding)?;
    let held = HeldRound::of_file(uid, format, agreed, (encoding, encoding.len() as u64))?;
    if let Some(hint) = hint {
        check_digest("hint", Digest(hint_digest(hint)), agreed.hint)?;
        files.write(uid, agreed.hint, &[hint])?;
    }
    files.write(uid, agreed.encoding, &[encoding])?;
    Ok(if hint.is_some() { StoredFiles::Both(held) } else { StoredFiles::OnlyEncoding(held) })
}

/// Fetches the missing rest of a file from one source.
async fn fetch_rest(
    BulkPeer { mut client, header }: BulkPeer,
    uid: RoundUid,
    file: EncodingFile,
    digest: Digest,
    sizes: &RangeInclusive<u64>,
    partial: &mut BytesMut,
) -> Result<(), Status> {
    let request = FetchEncodingRequest {
        header: Some(header),
        round_uid: uid.to_string(),
        file: file.into(),
        digest: Bytes::copy_from_slice(&digest.0),
        offset: partial.len() as u64,
    };
    let stalled = |_| Status::deadline_exceeded("the member has stopped sending");
    let mut parts = timeout(STALL_TIMEOUT, client.fetch_encoding(request)).await.map_err(stalled)??.into_inner();
    let (begun, mut received, mut total) = (Instant::now(), 0, *sizes.end());
    while (partial.len() as u64) < total {
        let part = timeout(STALL_TIMEOUT, parts.message()).await.map_err(stalled)??;
        let part = part.ok_or_else(|| Status::unavailable("the file ended early"))?;
        if !sizes.contains(&part.total_bytes) || (partial.len() + part.part.len()) as u64 > part.total_bytes {
            return Err(Status::data_loss(format!("the file has {} bytes, not {total}", part.total_bytes)));
        }
        total = part.total_bytes;
        // All at once, since a buffer that grows leaves copies behind.
        partial.reserve(total as usize - partial.len());
        partial.extend_from_slice(&part.part);
        received += part.part.len() as u64;
        sleep_until(begun + Duration::from_micros(received * 1_000_000 / BYTES_PER_SECOND)).await;
    }
    Ok(())
}

/// Returns the format of a Ready round; `None` if the round is gone or has other files by now.
pub(super) fn agreed_format(state: &State, uid: RoundUid, agreed: FileDigests) -> Option<Format> {
    let round = state.live_round(uid)?;
    let ready = round.ready().filter(|ready| ready.encoding == agreed.encoding && ready.hint == agreed.hint)?;
    let plan = ready.parameters.plan(round.spec()).ok()?;
    let table = if round.is_sorted() { Format::Sorted(plan) } else { Format::Table(plan) };
    Some(ready.parameters.plain_bytes.map_or(table, Format::Plain))
}

#[cfg(test)]
mod tests;
