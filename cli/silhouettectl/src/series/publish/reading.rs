//! Reads the file of a hashed list as a stream, and shows how far it has got.

use std::{
    cell::Cell,
    io::{self, Read},
    sync::{Arc, Weak},
};

use indicatif::{BinaryBytes, HumanCount};
use silhouette_client::lists::{Columns, FileError, KeyKind, ListFile, ReadProgress, read_file_with_progress};

use super::Publish;
use crate::{
    failure::Failure,
    input::{Body, Secrets, Source},
    output::printable,
    session::Session,
    terminal::{Bar, Terminal},
};

/// Without a progress bar, one line is printed for this many lines of the file: about twice a minute.
const LINES_PER_REPORT: u64 = 100_000_000;

impl Publish {
    /// Reads the file, and reports what it has. Also returns the credentials that quotations from it must not show.
    pub(super) async fn read_list(
        &self,
        session: &Session,
        kind: KeyKind,
        columns: Option<Columns>,
    ) -> Result<(ListFile, Secrets), Failure> {
        let (from, terminal, value_type) = (&self.input.from, session.terminal, self.value_type.unwrap_or_default());
        let (body, secrets) = self.start_download(session).await?;
        let bounds = body.as_ref().map(|body| body.bounds);
        let (reader, length) = open(from, body).await.map_err(|cause| from.unreadable(cause))?;
        let bar = Arc::new(Bar::of_reading(terminal, length));
        let meter = Meter::new(terminal, &bar);
        // On another thread, so that Ctrl-C works meanwhile.
        let reading = tokio::task::spawn_blocking(move || {
            let parse_value = |text: &str| value_type.parse_field(text).map_err(|error| error.to_string());
            read_file_with_progress(MeteredReader(reader, &meter), kind, columns.as_ref(), parse_value, |progress| {
                meter.show(progress);
                bounds.map_or(Ok(()), |bounds| bounds.check_size(progress.bytes)).map_err(io::Error::other)
            })
        });
        let read = reading.await.map_err(io::Error::other)?;
        drop(bar);
        // Examples come from a file that somebody else wrote. They must not control the terminal, or repeat credentials.
        let about = |sentence: &String| printable(&format!("{from}: {}", secrets.hide(sentence)));
        let file = read.map_err(|error| match error {
            FileError::Unreadable(cause) => from.unreadable(cause).into(),
            FileError::NotText(cause) if cause.is_archive() => from.archive(cause).into(),
            FileError::Spill(cause) => Failure::Spill(cause),
            error => Failure::Usage(about(&error.to_string())),
        })?;
        terminal.warn(&file.warnings.iter().map(about).collect::<Vec<_>>());
        for line in file.summary() {
            terminal.report_step(printable(&secrets.hide(&line)));
        }
        Ok((file, secrets))
    }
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
    is_at_end: Cell<bool>,
    reports: Cell<u64>,
}

impl Meter {
    fn new(terminal: Terminal, bar: &Arc<Bar>) -> Self {
        Self { terminal, bar: Arc::downgrade(bar), bytes: 0.into(), is_at_end: false.into(), reports: 0.into() }
    }

    fn show(&self, ReadProgress { lines, .. }: ReadProgress) {
        let (bytes, reports) = (self.bytes.get(), lines / LINES_PER_REPORT);
        if !self.terminal.shows_progress() {
            if self.reports.replace(reports) < reports {
                let lines = HumanCount(reports * LINES_PER_REPORT);
                self.terminal.report_step(format_args!("reading: {lines} lines so far, in {}", BinaryBytes(bytes)));
            }
        } else if let Some(bar) = self.bar.upgrade().filter(|_| !self.is_at_end.get()) {
            bar.set_position(bytes);
            bar.set_message(format!("reading: {} lines", HumanCount(lines)));
        }
    }

    fn note_end(&self) {
        // Only after a file that was long enough for reports does this step take long.
        if !self.is_at_end.replace(true) && self.reports.get() > 0 {
            self.terminal.report_step("removing repeats");
        }
        if let Some(bar) = self.bar.upgrade() {
            bar.wait_for("removing repeats");
        }
    }
}

/// Reports the bytes that pass, and their end, to a meter.
struct MeteredReader<'a>(Box<dyn Read + Send>, &'a Meter);

impl Read for MeteredReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self(reader, meter) = self;
        let bytes = reader.read(buffer)?;
        meter.bytes.update(|before| before + bytes as u64);
        if bytes == 0 && !buffer.is_empty() {
            meter.note_end();
        }
        Ok(bytes)
    }
}
