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

use super::{download::DownloadError, error::InputError, format::Layout, round_file::RoundFile, source::Source};
use crate::failure::Failure;

/// Parsing takes more than twice this many bytes of memory for each line, in addition to the line's text.
const LINE_OVERHEAD_BYTES: u64 = 64;

/// The default limits of a round. Smaller input is read without waiting for a node, so that its mistakes are reported at once.
const USUAL_ROUND: Size = Size { lines: 1 << 20, bytes: 256 << 20 };

const ADVICE_FOR_KEYS: &str = "look up its keys in several portions";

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

/// Where pairs are published.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Destination<'a> {
    Round(RoundFile<'a>),
    Series,
}

impl Destination<'_> {
    const fn advice(self) -> &'static str {
        match self {
            Self::Round(_) => {
                "divide the pairs among several rounds, or start a round with higher limits; to publish a long list of keys, \
                 use silhouettectl series publish --keys"
            }
            Self::Series => {
                "for a long list, add --keys, which reads the file as a stream; without it, the list must fit into memory \
                 and into one round, whose limits an administrator can raise with silhouettectl cluster limits"
            }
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

impl Source {
    /// Reads keys to look up, and decompresses them.
    pub(crate) async fn read(&self, layout: Layout) -> Result<Vec<u8>, InputError> {
        let reader = Reader::open(self, None, layout, ADVICE_FOR_KEYS).await?;
        Ok(reader.read_beyond(Size::UNLIMITED).await?.content)
    }

    /// Reads pairs to publish, or takes those that were `downloaded`, and decompresses them. `capacity` is awaited only if they
    /// are many.
    pub(crate) async fn read_pairs(
        &self,
        downloaded: Option<Vec<u8>>,
        layout: Layout,
        destination: Destination<'_>,
        capacity: impl Future<Output = Result<Capacity, Failure>>,
    ) -> Result<Vec<u8>, Failure> {
        let reader = Reader::open(self, downloaded, layout, destination.advice()).await?;
        let mut reader = reader.read_beyond(USUAL_ROUND.with_margin()).await?;
        if reader.has_more {
            let capacity = Box::pin(capacity).await?;
            reader = reader.read_beyond(capacity.size().with_margin()).await?;
            if reader.has_more {
                self.check_beginning(&reader.content, layout, destination, &capacity)?;
            }
        }
        Ok(reader.read_beyond(Size::UNLIMITED).await?.content)
    }

    /// Fails if these first bytes already have more than the round accepts. Only parsing shows that, since a repeated pair counts
    /// once, and a pair may take several lines.
    fn check_beginning(
        &self,
        content: &[u8],
        layout: Layout,
        destination: Destination<'_>,
        capacity: &Capacity,
    ) -> Result<(), Failure> {
        let whole_lines = &content[..content.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1)];
        let read = match destination {
            Destination::Round(file) => file.publication_or_keys(whole_lines, capacity.value_type),
            Destination::Series => self.publication_or_keys(whole_lines, layout, capacity.value_type),
        };
        // An error may come from the cut, as in a JSON array.
        let Ok(publication) = read else { return Ok(()) };
        let bytes: usize = publication.pairs.iter().map(|(key, value)| key.len() + value.len()).sum();
        let most = capacity.size();
        let (limit, reason) = if publication.pairs.len() as u64 > most.lines {
            let is_round = matches!(destination, Destination::Round(_));
            let reason = if is_round { Reason::TooManyPairs } else { Reason::RoundTooLarge };
            (format!("{} pairs (max_pairs)", most.lines), reason)
        } else if bytes as u64 > most.bytes {
            (format!("{} bytes (max_bytes_per_round)", most.bytes), Reason::RoundTooLarge)
        } else {
            return Ok(());
        };
        let advice = destination.advice();
        let problem = format!("{self} exceeds the round's limit of {limit}, so nothing was published; {advice}");
        Err(Failure::TooLarge { problem, reason })
    }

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
    /// What to do if the source is too large.
    advice: &'static str,
    limit: SizeLimit,
    stream: Box<dyn Read + Send>,
    is_compressed: bool,
    content: Vec<u8>,
    lines: u64,
    has_more: bool,
}

impl Reader {
    async fn open(
        source: &Source,
        downloaded: Option<Vec<u8>>,
        layout: Layout,
        advice: &'static str,
    ) -> Result<Self, InputError> {
        let (own, limit) = (source.clone(), SizeLimit::half_of_memory());
        let opened = blocking(move || {
            let mut stream: Box<dyn Read + Send> = match downloaded {
                Some(content) => Box::new(Cursor::new(content)),
                None => own.open(limit)?,
            };
            let mut start = Vec::new();
            // A terminal would wait for more input if it were read again after its end.
            if !limit.read_block(&mut stream, &mut start)? {
                stream = Box::new(io::empty());
            }
            let is_compressed = start.starts_with(GZIP) && !layout.takes_any_bytes();
            let stream = Cursor::new(start).chain(stream);
            let stream: Box<dyn Read + Send> =
                if is_compressed { Box::new(MultiGzDecoder::new(stream)) } else { Box::new(stream) };
            Ok(Self {
                source: own,
                advice,
                limit,
                stream,
                is_compressed,
                content: Vec::new(),
                lines: 0,
                has_more: true,
            })
        });
        opened.await.map_err(|cause| explain(source, false, advice, cause))
    }

    /// Reads until the content has more than this many lines or bytes, or has ended.
    async fn read_beyond(mut self, size: Size) -> Result<Self, InputError> {
        let (source, is_compressed, advice) = (self.source.clone(), self.is_compressed, self.advice);
        let read = blocking(move || {
            while self.has_more && self.lines <= size.lines && self.content.len() as u64 <= size.bytes {
                let start = self.content.len();
                self.has_more = self.limit.read_block(&mut self.stream, &mut self.content)?;
                self.lines += self.content[start..].iter().map(|byte| u64::from(*byte == b'\n')).sum::<u64>();
                self.limit.check(self.content.len() as u64 + self.lines * LINE_OVERHEAD_BYTES)?;
            }
            Ok(self)
        });
        read.await.map_err(|cause| explain(&source, is_compressed, advice, cause))
    }
}

fn explain(source: &Source, is_compressed: bool, advice: &str, cause: io::Error) -> InputError {
    match cause.kind() {
        ErrorKind::FileTooLarge | ErrorKind::OutOfMemory => source.unreadable(io::Error::other(format!(
            "{cause} (each line counts as {LINE_OVERHEAD_BYTES} bytes longer); {advice}"
        ))),
        _ if is_compressed && cause.raw_os_error().is_none() => {
            InputError::NotText { source_name: source.to_string(), cause: DecodeError::Gzip(cause), advice: "" }
        }
        _ => source.unreadable(cause),
    }
}
