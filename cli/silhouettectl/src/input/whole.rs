//! Reads a source into memory, and stops as soon as it is clear that it cannot fit there, or into a round.

use std::{
    fs::File,
    io::{self, Cursor, ErrorKind, Read},
    path::Path,
};

use flate2::read::MultiGzDecoder;
use silhouette_client::{Limits, Reason, ValueType};
use silhouette_text::{DecodeError, GZIP, SizeLimit};
use tokio::task::spawn_blocking;

use super::{
    download::DownloadError,
    error::InputError,
    json_size::JsonSize,
    parsing::InputFile,
    source::{Content, Source},
};
use crate::failure::Failure;

/// Only JSON, which may have all its pairs in one line, can have a longer line. A key and a value take far less, even if escaped.
const MAX_LINE_BYTES: usize = 16 << 20;

/// The default limits of a round. Smaller input is read without waiting for a node, so that its mistakes are reported at once.
const USUAL_ROUND: Size = Size { lines: 1 << 20, bytes: 256 << 20 };

#[derive(Debug, Clone, Copy)]
struct Size {
    lines: u64,
    bytes: u64,
}

impl Size {
    const UNLIMITED: Self = Self { lines: u64::MAX, bytes: u64::MAX };

    /// Adds a quarter, so that input of this size has too many pairs even if some of its lines are blank or repeated.
    const fn with_margin(self) -> Self {
        Self { lines: self.lines.saturating_add(self.lines / 4 + 2), bytes: self.bytes.saturating_add(self.bytes / 4) }
    }
}

/// Input of up to this size is parsed once before a node is asked, so that its mistakes are reported at once. The type of the
/// values is known only afterwards, and parsing larger input twice would take longer than the rest of the command.
pub(crate) const EARLY_CHECK_BYTES: usize = 1 << 18;

/// What input is read for.
#[derive(Debug, Clone, Copy)]
enum Purpose {
    Round,
    Series,
    Lookup,
}

impl Purpose {
    /// The command takes up to twice this many bytes of memory for each line, in addition to the line's text.
    const fn line_overhead(self) -> u64 {
        if matches!(self, Self::Lookup) { 250 } else { 64 }
    }

    /// What to do if the input is too large.
    const fn advice(self) -> &'static str {
        match self {
            Self::Round => {
                "divide the pairs among several rounds, or start a round with higher limits; to publish a long list of keys, \
                 use silhouettectl series publish --keys"
            }
            Self::Series => {
                "for a long list, add --keys, which reads the file as a stream; without it, the list must fit into memory \
                 and into one round, whose limits an administrator can raise with silhouettectl cluster limits"
            }
            Self::Lookup => "look up its keys in several portions",
        }
    }
}

/// What a round accepts.
pub(crate) struct Capacity {
    pub(crate) limits: Limits,
    /// The round's own bound, which replaces the cluster's.
    pub(crate) max_pairs: Option<u64>,
    pub(crate) value_type: ValueType,
}

impl Capacity {
    fn size(&self) -> Size {
        let limit = |name: &str| self.limits.get(name).copied().unwrap_or(u64::MAX);
        Size { lines: self.max_pairs.unwrap_or_else(|| limit("max_pairs")), bytes: limit("max_bytes_per_round") }
    }
}

impl InputFile<'_> {
    /// Reads keys to look up, and decompresses them.
    pub(crate) async fn read_keys(self) -> Result<Vec<u8>, InputError> {
        let reader = Reader::open(self, None, Purpose::Lookup).await?;
        Ok(reader.read_beyond(Size::UNLIMITED).await?.content.bytes)
    }

    /// Reads pairs to publish, or takes those that were `downloaded`, and decompresses them. `capacity` is awaited only if they
    /// are many.
    pub(crate) async fn read_pairs(
        self,
        downloaded: Option<Vec<u8>>,
        capacity: impl Future<Output = Result<Capacity, Failure>>,
    ) -> Result<Content, Failure> {
        let purpose = if self.is_for_round { Purpose::Round } else { Purpose::Series };
        let mut reader = Reader::open(self, downloaded, purpose).await?.read_beyond(USUAL_ROUND.with_margin()).await?;
        if reader.has_more {
            let capacity = Box::pin(capacity).await?;
            reader = reader.read_beyond(capacity.size().with_margin()).await?;
            if reader.has_more {
                reader.with_whole_pairs(|content| self.check_beginning(content, purpose, &capacity))?;
            }
        }
        Ok(reader.read_beyond(Size::UNLIMITED).await?.content)
    }

    /// Fails if these first lines are malformed, or already have more than the round accepts. Only parsing shows that, since a
    /// repeated pair counts once, and a pair may take several lines.
    fn check_beginning(self, content: &Content, purpose: Purpose, capacity: &Capacity) -> Result<(), Failure> {
        let pairs = match self.publication(content, capacity.value_type, true) {
            Ok(publication) => publication.pairs,
            Err(InputError::Malformed { problem, .. }) if problem.may_be_incomplete() => return Ok(()),
            // The cut may be within a character, at least in UTF-16.
            Err(InputError::NotText { .. }) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        let most = capacity.size();
        let (limit, reason) = if pairs.len() as u64 > most.lines {
            let reason = if self.is_for_round { Reason::TooManyPairs } else { Reason::RoundTooLarge };
            (format!("{} pairs (max_pairs)", most.lines), reason)
        } else if pairs.bytes() as u64 > most.bytes {
            (format!("{} bytes (max_bytes_per_round)", most.bytes), Reason::RoundTooLarge)
        } else {
            return Ok(());
        };
        let (source, advice) = (self.source, purpose.advice());
        let problem = format!("{source} exceeds the round's limit of {limit}, so nothing was published; {advice}");
        Err(Failure::TooLarge { problem, reason })
    }
}

impl Source {
    /// Reads a setting, such as a URL.
    pub(super) async fn read_small(&self) -> Result<Vec<u8>, InputError> {
        let (source, limit) = (self.clone(), SizeLimit::SMALL_FILE);
        blocking(move || limit.read(source.open(limit)?)).await.map_err(|cause| self.unreadable(cause))
    }

    /// Blocks, if the source is a named pipe.
    fn open(&self, limit: SizeLimit) -> io::Result<Box<dyn Read + Send>> {
        match self {
            Self::StandardInput => Ok(Box::new(io::stdin())),
            Self::File(path) => {
                let file = File::open(path)?;
                limit.check(file.metadata()?.len())?;
                Ok(Box::new(file))
            }
            Self::Url(_) => Err(io::Error::other(DownloadError::NotSupported)),
        }
    }
}

/// Reads a file with a key or with headers.
pub(crate) async fn read_small_file(path: &Path) -> io::Result<Vec<u8>> {
    let path = path.to_owned();
    blocking(|| SizeLimit::SMALL_FILE.read_file(path)).await
}

/// Reads on another thread, so that Ctrl-C works meanwhile.
async fn blocking<T: Send + 'static>(read: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    spawn_blocking(read).await.map_err(io::Error::other)?
}

/// A source that is being read.
struct Reader {
    source: Source,
    purpose: Purpose,
    limit: SizeLimit,
    stream: Box<dyn Read + Send>,
    content: Content,
    lines: u64,
    json: JsonSize,
    /// The length of the content after the last block that had a line end.
    last_line_start: usize,
    has_more: bool,
}

impl Reader {
    async fn open(file: InputFile<'_>, downloaded: Option<Vec<u8>>, purpose: Purpose) -> Result<Self, InputError> {
        let (source, limit, takes_bytes) = (file.source.clone(), SizeLimit::half_of_memory(), file.takes_bytes());
        let opened = blocking(move || {
            let mut stream: Box<dyn Read + Send> = match downloaded {
                Some(content) => Box::new(Cursor::new(content)),
                None => source.open(limit)?,
            };
            let mut start = Vec::new();
            // A terminal would wait for more input if it were read again after its end.
            if !limit.read_block(&mut stream, &mut start)? {
                stream = Box::new(io::empty());
            }
            let content = Content { bytes: Vec::new(), was_compressed: start.starts_with(GZIP) && !takes_bytes };
            let stream = Cursor::new(start).chain(stream);
            let stream: Box<dyn Read + Send> =
                if content.was_compressed { Box::new(MultiGzDecoder::new(stream)) } else { Box::new(stream) };
            Ok(Self {
                source,
                purpose,
                limit,
                stream,
                content,
                lines: 0,
                json: JsonSize::default(),
                last_line_start: 0,
                has_more: true,
            })
        });
        opened.await.map_err(|cause| explain(file.source, false, purpose, cause))
    }

    /// Reads until the content has more than this many lines or bytes, or has ended.
    async fn read_beyond(mut self, size: Size) -> Result<Self, InputError> {
        let (source, is_compressed, purpose) = (self.source.clone(), self.content.was_compressed, self.purpose);
        let read = blocking(move || {
            while self.has_more && self.items() <= size.lines && self.content.bytes.len() as u64 <= size.bytes {
                self.read_block()?;
            }
            Ok(self)
        });
        read.await.map_err(|cause| explain(&source, is_compressed, purpose, cause))
    }

    fn read_block(&mut self) -> io::Result<()> {
        let (start, bytes) = (self.content.bytes.len(), &mut self.content.bytes);
        self.has_more = self.limit.read_block(&mut self.stream, bytes)?;
        let count = |end| bytes[start..].iter().map(|byte| u32::from(*byte == end)).sum::<u32>();
        let line_ends = Some(count(b'\n')).filter(|count| *count > 0).unwrap_or_else(|| count(b'\r'));
        self.lines += u64::from(line_ends);
        self.json.add(&bytes[start..]);
        if line_ends > 0 {
            self.last_line_start = bytes.len();
        } else if bytes.len() - self.last_line_start > MAX_LINE_BYTES && !self.json.is_json() {
            let (line, most) = (self.lines + 1, MAX_LINE_BYTES >> 20);
            let problem =
                format!("line {line} exceeds the limit of {most} MiB; check that each key has a line of its own");
            return Err(io::Error::new(ErrorKind::QuotaExceeded, problem));
        }
        self.limit.check(self.content.bytes.len() as u64 + self.items() * self.purpose.line_overhead())
    }

    /// The lines so far, or the elements of JSON if those are more.
    fn items(&self) -> u64 {
        self.lines.max(self.json.elements())
    }

    /// Calls `check` with the content up to the end of its last whole line or JSON element.
    fn with_whole_pairs<T>(&mut self, check: impl FnOnce(&Content) -> T) -> T {
        let (bytes, json_end) = (&mut self.content.bytes, self.json.early_end());
        let line_end = || bytes.iter().rposition(|byte| *byte == b'\n').map_or(bytes.len(), |end| end + 1);
        let end = json_end.map_or_else(line_end, |(end, _)| end);
        let rest = bytes.split_off(end);
        bytes.extend(json_end.map(|(_, bracket)| bracket));
        bytes.shrink_to_fit();
        let checked = check(&self.content);
        self.content.bytes.truncate(end);
        self.content.bytes.reserve_exact(rest.len());
        self.content.bytes.extend(rest);
        checked
    }
}

fn explain(source: &Source, is_compressed: bool, purpose: Purpose, cause: io::Error) -> InputError {
    match cause.kind() {
        ErrorKind::FileTooLarge | ErrorKind::OutOfMemory => {
            let (overhead, advice) = (purpose.line_overhead(), purpose.advice());
            source.unreadable(io::Error::other(format!(
                "{cause} (each line or JSON element counts as {overhead} bytes longer); {advice}"
            )))
        }
        kind if is_compressed && kind != ErrorKind::QuotaExceeded && cause.raw_os_error().is_none() => {
            InputError::NotText { source_name: source.to_string(), cause: DecodeError::Gzip(cause), advice: "" }
        }
        _ => source.unreadable(cause),
    }
}
