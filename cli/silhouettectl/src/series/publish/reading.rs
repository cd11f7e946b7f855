//! Reads the files of a hashed list as streams, and shows how far it has got.

use std::{
    cell::Cell,
    io::{self, Read},
    sync::{Arc, Weak},
};

use indicatif::{BinaryBytes, HumanCount};
use silhouette_client::lists::{Compilation, FileError, Input, KeyKind, List, ReadProgress};
use silhouette_memory::resident_memory;
use silhouette_text::SizeLimit;
use tokio::task::spawn_blocking;

use super::{Publish, sources::ListSource, summary::SummaryDocument};
use crate::{
    failure::Failure,
    input::{Body, Secrets, Source},
    output::printable,
    session::Session,
    terminal::{Bar, Terminal},
    value_type::Notation as _,
};

/// Without a progress bar, one line is printed for this many lines of the file: about twice a minute.
const LINES_PER_REPORT: u64 = 100_000_000;

/// The most lines and bytes of a file, so that an endless pipe is refused. The largest list has four billion keys.
const MAX_LINES: u64 = 10_000_000_000;
const MAX_BYTES: u64 = 1 << 40;

/// The memory is checked each time this many more bytes have been read.
const BYTES_PER_CHECK: u64 = 1 << 20;
/// A list whose hashes are in a temporary file takes less memory than this, however long it is.
const STREAMING_BYTES: u64 = 256 << 20;

const COLUMN_ADVICE: &str = "; --column belongs to the --from or --allow right before it";

impl Publish {
    /// Reads all allowlists and sources, and reports what they have. If one fails, so does the list.
    pub(super) async fn read_list(&self, session: &Session, kind: KeyKind) -> Result<(List, SummaryDocument), Failure> {
        let (inputs, mut secrets) = (self.sources.0.iter().map(ListSource::input).collect(), Secrets::default());
        let mut compilation = Compilation::new(kind, inputs).map_err(|_| silhouette_client::Error::Randomness)?;
        for source in &self.sources.0 {
            compilation = self.read_file(session, source, &mut secrets, compilation).await?;
            // The libraries only warn of this.
            if let Some((Input { is_allowlist: true, is_downloaded: true, .. }, summary)) =
                compilation.report().inputs.last()
                && summary.read.count == 0
                && self.min_keys.is_none()
            {
                return Err(Failure::Usage(format!(
                    "{source} is empty, so its download may have failed; if it is meant to be empty, leave it out"
                )));
            }
        }

        if !session.terminal.shows_progress() && compilation.report().read.count >= LINES_PER_REPORT {
            session.terminal.report_step("removing repeats");
        }
        let bar = Bar::of_waiting(session.terminal);
        bar.wait_for("removing repeats");
        let (mut list, report) =
            spawn_blocking(|| compilation.finish()).await.map_err(io::Error::other)?.map_err(Failure::Spill)?;
        drop(bar);
        list.redact_quotations(|entry| secrets.hide_in_quotation(entry));
        let summary = SummaryDocument::show(session.terminal, &report, &list, &secrets);
        Ok((list, summary))
    }

    /// Reads the next file of the list. Adds the credentials that quotations from it must not show to `secrets`.
    async fn read_file(
        &self,
        session: &Session,
        source: &ListSource,
        secrets: &mut Secrets,
        compilation: Compilation,
    ) -> Result<Compilation, Failure> {
        let (from, columns, value_type) = (&source.from, source.column.clone(), self.value_type.unwrap_or_default());
        let body = self.start_download(session, source, secrets).await?;
        let bounds = body.as_ref().map(|body| body.bounds);
        let (reader, length) = open(from, body).await.map_err(|cause| source.blame(from.unreadable(cause)))?;
        let bar = Arc::new(Bar::of_reading(session.terminal, length));
        let meter = Meter::new(session.terminal, &bar);
        let (api_keys, flags, implied) = (secrets.api_keys(), self.format.layout, from.format());
        // On another thread, so that Ctrl-C works meanwhile.
        let reading = spawn_blocking(move || {
            let (limit, mut checks) = (SizeLimit::half_of_memory(), 0);
            let on_progress = |progress: ReadProgress| {
                meter.show(progress);
                if progress.bytes / BYTES_PER_CHECK > checks {
                    checks += 1;
                    check_size(progress, limit)?;
                }
                bounds.map_or(Ok(()), |bounds| bounds.check_size(progress.bytes)).map_err(io::Error::other)
            };
            let has_leak = Cell::new(false);
            let parse_value = |text: &str| {
                has_leak.update(|before| before || api_keys.occur_in(text.as_bytes()));
                value_type.parse_field(text).map(Vec::from).map_err(|error| error.to_string())
            };
            let layout = flags.of_table(implied, columns.as_ref());
            let read = compilation.read_file(MeteredReader(reader, &meter), layout, parse_value, on_progress);
            (read, has_leak.get())
        });
        let (read, has_leak) = reading.await.map_err(io::Error::other)?;
        if has_leak && read.is_ok() {
            session.terminal.warn(&[source.leak_warning()]);
        }
        read.map_err(|error| match error {
            FileError::Unreadable(cause) => source.blame(from.unreadable(cause)),
            FileError::Spill(cause) => Failure::Spill(cause),
            error => {
                let is_about_columns = matches!(error, FileError::NeedsColumn(_) | FileError::NoColumn { .. });
                let advice = if is_about_columns && self.sources.0.len() > 1 { COLUMN_ADVICE } else { "" };
                Failure::Usage(printable(&format!("{source}: {}{advice}", secrets.hide(&error.to_string()))))
            }
        })
    }
}

/// Fails if the file has no end, or if the list cannot fit into memory. Domains, URLs and ranges are kept there, and finishing
/// their list takes at least as much again.
fn check_size(progress: ReadProgress, limit: SizeLimit) -> io::Result<()> {
    if progress.lines > MAX_LINES || progress.bytes > MAX_BYTES {
        let (lines, bytes) = (HumanCount(MAX_LINES), BinaryBytes(MAX_BYTES));
        return Err(io::Error::other(format!("it exceeds the limit of {lines} lines or {bytes}; check that it ends")));
    }
    limit.check(resident_memory().filter(|bytes| *bytes > STREAMING_BYTES).unwrap_or(0)).map_err(|error| {
        io::Error::other(format!(
            "this kind of list is kept in memory, where {error}; allow more memory, or divide the list among several series"
        ))
    })
}

/// A reader of the download, the file or standard input, and its length if that is known.
async fn open(from: &Source, body: Option<Body>) -> io::Result<(Box<dyn Read + Send>, Option<u64>)> {
    Ok(match (body, from) {
        (Some(body), _) => {
            let length = body.file_length();
            (Box::new(body.into_reader()), length)
        }
        (None, Source::File(path)) => {
            let file = tokio::fs::File::open(path).await?;
            // A named pipe has no length.
            let metadata = file.metadata().await?;
            (Box::new(file.into_std().await), metadata.is_file().then_some(metadata.len()))
        }
        (None, _) => (Box::new(io::stdin()), None),
    })
}

/// Shows the progress of the reading thread.
struct Meter {
    terminal: Terminal,
    /// After Ctrl-C, this thread must not keep the bar on the screen.
    bar: Weak<Bar>,
    /// The bytes of the file itself, before any decompression.
    bytes: Cell<u64>,
    reports: Cell<u64>,
}

impl Meter {
    fn new(terminal: Terminal, bar: &Arc<Bar>) -> Self {
        Self { terminal, bar: Arc::downgrade(bar), bytes: 0.into(), reports: 0.into() }
    }

    fn show(&self, ReadProgress { lines, .. }: ReadProgress) {
        let (bytes, reports) = (self.bytes.get(), lines / LINES_PER_REPORT);
        if !self.terminal.shows_progress() {
            if self.reports.replace(reports) < reports {
                let lines = HumanCount(reports * LINES_PER_REPORT);
                self.terminal.report_step(format_args!("reading: {lines} lines so far, in {}", BinaryBytes(bytes)));
            }
        } else if let Some(bar) = self.bar.upgrade() {
            bar.set_position(bytes);
            bar.set_message(format!("reading: {} lines", HumanCount(lines)));
        }
    }
}

/// Reports the bytes that pass to a meter.
struct MeteredReader<'a>(Box<dyn Read + Send>, &'a Meter);

impl Read for MeteredReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self(reader, meter) = self;
        let bytes = reader.read(buffer)?;
        meter.bytes.update(|before| before + bytes as u64);
        Ok(bytes)
    }
}
