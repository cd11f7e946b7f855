//! Receives the body of a download, within its bounds on size and time.

use std::{
    io::{self, Cursor, Read},
    mem,
    time::{Duration, Instant},
};

use flate2::{read::MultiGzDecoder, write};
use indicatif::BinaryBytes;
use reqwest::{
    Response,
    header::{CONTENT_ENCODING, TRANSFER_ENCODING},
};
use silhouette_text::GZIP;
use tokio::sync::mpsc;

use super::error::{DownloadError, root_cause};
use crate::terminal::{Bar, Terminal};

/// How many chunks may wait for a slow reader. Each usually has less than a megabyte.
const WAITING_CHUNKS: usize = 16;
/// How much gzip data is unpacked at a time. It may grow a thousandfold.
const PACKED_BYTES: u64 = 4 << 10;

/// The bounds of a download that has begun.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds {
    pub(super) max_bytes: u64,
    pub(super) max_silence: Duration,
    pub(super) time_limit: Duration,
    pub(super) started: Instant,
}

impl Bounds {
    /// Fails if the file has too many bytes, before or after gzip.
    pub(crate) const fn check_size(&self, bytes: u64) -> Result<(), DownloadError> {
        if bytes > self.max_bytes { Err(DownloadError::TooLarge(self.max_bytes)) } else { Ok(()) }
    }

    /// Waits for a step, unless the time for the whole download runs out.
    pub(super) async fn in_time<T>(&self, step: impl Future<Output = T>) -> Result<T, DownloadError> {
        let too_slow = || DownloadError::TooSlow(self.time_limit);
        let left = self.time_limit.checked_sub(self.started.elapsed()).ok_or_else(too_slow)?;
        tokio::time::timeout(left, step).await.map_err(|_| too_slow())
    }
}

/// The file that a server has begun to send.
pub(crate) struct Body {
    response: Response,
    pub(crate) bounds: Bounds,
    /// The length that the server has announced.
    length: Option<u64>,
    received: u64,
    /// Enough to recognise gzip.
    first_bytes: Vec<u8>,
    ends_cleanly: bool,
    unpacker: Option<Unpacker>,
}

/// Undoes `Content-Encoding: gzip`. The file's reader cannot: the file may be gzipped itself, or be taken byte for byte.
struct Unpacker {
    packed: Cursor<Vec<u8>>,
    decoder: write::MultiGzDecoder<Vec<u8>>,
    unpacked_bytes: u64,
}

impl Unpacker {
    fn new() -> Self {
        Self { packed: Cursor::default(), decoder: write::MultiGzDecoder::new(Vec::new()), unpacked_bytes: 0 }
    }

    fn needs_input(&self) -> bool {
        self.packed.position() == self.packed.get_ref().len() as u64
    }

    /// Unpacks some of the input. At its end, verifies the checksum, and returns the rest.
    fn unpack(&mut self, is_at_end: bool) -> io::Result<Vec<u8>> {
        io::copy(&mut (&mut self.packed).take(PACKED_BYTES), &mut self.decoder)?;
        if is_at_end {
            self.decoder.try_finish()?;
        }
        self.unpacked_bytes += self.decoder.get_ref().len() as u64;
        Ok(mem::take(self.decoder.get_mut()))
    }
}

impl Body {
    pub(super) fn new(response: Response, bounds: Bounds) -> Result<Self, DownloadError> {
        let length = response.content_length();
        bounds.check_size(length.unwrap_or(0))?;
        let encoding = response.headers().get(CONTENT_ENCODING).map(|name| name.as_bytes().to_ascii_lowercase());
        let unpacker = encoding.is_some_and(|name| name.ends_with(b"gzip")).then(Unpacker::new);
        Ok(Self { response, bounds, length, received: 0, first_bytes: Vec::new(), ends_cleanly: true, unpacker })
    }

    /// How many bytes a reader will get, if that is known.
    pub(crate) fn file_length(&self) -> Option<u64> {
        self.length.filter(|_| self.unpacker.is_none())
    }

    /// Receives the whole file.
    pub(crate) async fn into_content(mut self, terminal: Terminal) -> Result<Vec<u8>, DownloadError> {
        let (bar, mut content) = (Bar::of_waiting(terminal), Vec::new());
        while let Some(chunk) = self.next_chunk().await? {
            content.extend(chunk);
            match self.length {
                Some(total) => bar.count("downloading", self.received, total),
                None => bar.set_message(format!("downloading: {}", BinaryBytes(self.received))),
            }
        }
        if content.starts_with(GZIP) {
            // Damage, such as a missing end, is reported when the file is decoded.
            let mut unpacked = MultiGzDecoder::new(&content[..]).take(self.bounds.max_bytes.saturating_add(1));
            self.bounds.check_size(io::copy(&mut unpacked, &mut io::sink()).unwrap_or(0))?;
        }
        Ok(content)
    }

    /// Receives the file as fast as a blocking thread reads it. The reader's errors contain a [`DownloadError`].
    pub(crate) fn into_reader(mut self) -> impl Read + Send {
        let (sender, chunks) = mpsc::channel(WAITING_CHUNKS);
        tokio::spawn(async move {
            while let Some(chunk) = self.next_chunk().await.transpose() {
                let has_failed = chunk.is_err();
                if sender.send(chunk.map(Some)).await.is_err() || has_failed {
                    return;
                }
            }
            sender.send(Ok(None)).await.ok();
        });
        BodyReader { chunks, current: Some(Cursor::default()) }
    }

    /// The next bytes; `None` at the end of a complete file.
    async fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, DownloadError> {
        let Some(mut unpacker) = self.unpacker.take() else { return self.receive().await };
        let mut is_at_end = false;
        if unpacker.needs_input() {
            let chunk = self.receive().await?;
            // A storage service sends the header that the file's owner has set, even for a plain file.
            if !GZIP.starts_with(&self.first_bytes) {
                return Ok(chunk);
            }
            is_at_end = chunk.is_none();
            unpacker.packed = Cursor::new(chunk.unwrap_or_default());
        }
        let cut_off = |error: io::Error| DownloadError::CutOff { received: self.received, cause: error.to_string() };
        let chunk = unpacker.unpack(is_at_end).map_err(cut_off)?;
        self.bounds.check_size(unpacker.unpacked_bytes)?;
        self.unpacker = (!is_at_end).then_some(unpacker);
        Ok(Some(chunk))
    }

    /// The next bytes as the server sends them.
    async fn receive(&mut self) -> Result<Option<Vec<u8>>, DownloadError> {
        let received = self.received;
        match self.bounds.in_time(self.response.chunk()).await? {
            Ok(Some(chunk)) => {
                self.received += chunk.len() as u64;
                self.bounds.check_size(self.received)?;
                self.first_bytes.extend(chunk.iter().take(GZIP.len() - self.first_bytes.len()));
                if let Some(last) = chunk.last() {
                    // A line end, or the end of a quoted field or a JSON document.
                    self.ends_cleanly = matches!(last, b'\n' | b'\r' | b'"' | b'}' | b']');
                }
                Ok(Some(chunk.into()))
            }
            Ok(None) if self.ends_cleanly || self.marks_its_end() => Ok(None),
            Ok(None) => {
                let cause = "the server gave no length, and the last line has no line end".to_owned();
                Err(DownloadError::CutOff { received, cause })
            }
            Err(error) if error.is_timeout() => Err(DownloadError::Silent(self.bounds.max_silence)),
            Err(error) => Err(DownloadError::CutOff { received, cause: root_cause(error) }),
        }
    }

    /// Whether the end of the body differs from a broken connection: it has a length, gzip ends with a checksum, chunks
    /// with an empty one, and TLS with a notification.
    fn marks_its_end(&self) -> bool {
        let response = &self.response;
        // Only the last transfer coding frames the body (RFC 9112, section 6.3).
        let codings = response.headers().get_all(TRANSFER_ENCODING).iter().next_back();
        let last_coding = codings.and_then(|codings| codings.to_str().ok()?.rsplit(',').next());
        let is_chunked = last_coding.is_some_and(|coding| coding.trim().eq_ignore_ascii_case("chunked"));
        self.length.is_some() || self.first_bytes == GZIP || is_chunked || response.url().scheme() == "https"
    }
}

/// Reads what [`Body::next_chunk`] returns in another task.
struct BodyReader {
    chunks: mpsc::Receiver<Result<Option<Vec<u8>>, DownloadError>>,
    /// `None` at the end of the file.
    current: Option<Cursor<Vec<u8>>>,
}

impl Read for BodyReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(current) = &mut self.current {
            let bytes = current.read(buffer)?;
            if bytes > 0 || buffer.is_empty() {
                return Ok(bytes);
            }
            // A task that was stopped must not pass for the end of the file.
            let next = self.chunks.blocking_recv().ok_or(io::ErrorKind::ConnectionAborted)?;
            self.current = next.map_err(io::Error::other)?.map(Cursor::new);
        }
        Ok(0)
    }
}
