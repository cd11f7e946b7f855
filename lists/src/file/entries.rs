//! Collects the entries of a file, counts what gave none, and decides whether the result is a list.

use std::{borrow::Cow, collections::BTreeMap, fmt, net::IpAddr};

use super::{
    FileError, ListFile,
    exceptions::Exceptions,
    line::{self, Line},
};
use crate::{KeyKind, ListBuilder, SpillError, Tally, key::hex_digits};

/// The most characters of a file that a message quotes.
const EXCERPT_CHARACTERS: usize = 80;
/// An Adblock list with this many rules for whole domains is read, however many other rules it has.
const ENOUGH_DOMAIN_RULES: u64 = 10;
/// A file is refused if it has more ranges than one in this many lines. Fewer are stray lines, and get a warning.
const LINES_PER_STRAY_RANGE: u64 = 100;

/// Converts the text of a value to bytes.
type ParseValue<'a> = &'a dyn Fn(&str) -> Result<Vec<u8>, String>;

/// A line or field, and where it is.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) line: usize,
    pub(super) text: &'a str,
}

impl fmt::Display for Source<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} ({})", self.line, excerpt(self.text))
    }
}

/// The beginning of a text in quotes, without control characters, which a terminal would obey.
pub(super) fn excerpt(text: &str) -> String {
    let shown = text.chars().take(EXCERPT_CHARACTERS);
    let shown: String = shown.map(|character| if character.is_control() { ' ' } else { character }).collect();
    format!("\"{shown}{}\"", if text.chars().nth(EXCERPT_CHARACTERS).is_some() { "..." } else { "" })
}

/// What is remarkable about a line. Each leads to one warning, or to a refusal if it is common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Finding {
    Invalid,
    Range,
    Zone,
    Unbound,
    OtherRule,
    Subdomains,
    Path,
    RealAddress,
    Blanks,
    OtherLength,
    Titles,
    UnevenRow,
    LongRow,
}

impl Finding {
    fn advice(self, kind: KeyKind) -> &'static str {
        match self {
            Self::Invalid | Self::Zone | Self::Unbound => match kind {
                KeyKind::Text => "skipped, since there is no key or value in the selected column",
                KeyKind::Hex => "skipped, since this is not a hexadecimal key",
                KeyKind::Host | KeyKind::Domain => {
                    "skipped, since this is not a name with a dot, an IP address or a URL"
                }
            },
            Self::Range => "skipped, since ranges of addresses (CIDR) are not supported",
            Self::OtherRule => "skipped, since this Adblock rule does not block a whole domain in all cases",
            Self::Subdomains => "this rule covers subdomains, but only the name itself is listed; use --keys domain",
            Self::Path => "the whole host is listed, not just this URL; to list exact URLs, use --keys text",
            Self::RealAddress => "the name is listed and the address is not; to list the addresses, use --column 1",
            Self::Blanks => "the key begins or ends with a blank, and is found only with that blank",
            Self::OtherLength => "the key differs in length from the first one",
            Self::Titles => "this looks like a title, but is read as a key; to skip it, give --column that title",
            Self::UnevenRow => "the row has a different number of fields than most, so its columns may be shifted",
            Self::LongRow => "a quoted field continues in the next line; if a quote is missing, rows are lost",
        }
    }
}

/// The entries of a file so far.
pub(super) struct Entries<'a> {
    kind: KeyKind,
    builder: ListBuilder,
    parse_value: ParseValue<'a>,
    read: Tally,
    skipped: Tally,
    findings: BTreeMap<Finding, Tally>,
    /// Whether the lines are those of an Adblock list.
    pub(super) is_adblock: bool,
    exceptions: Exceptions,
    /// The normal form of the latest hexadecimal key. Its memory serves all of them.
    digits: Vec<u8>,
    /// The length of the first hexadecimal key.
    hex_length: Option<usize>,
    warnings: Vec<String>,
}

impl<'a> Entries<'a> {
    pub(super) fn new(kind: KeyKind, parse_value: ParseValue<'a>) -> Result<Self, FileError> {
        Ok(Self {
            kind,
            builder: ListBuilder::new(kind).map_err(FileError::Random)?,
            parse_value,
            read: Tally::default(),
            skipped: Tally::default(),
            findings: BTreeMap::new(),
            is_adblock: false,
            exceptions: Exceptions::default(),
            digits: Vec::new(),
            hex_length: None,
            warnings: Vec::new(),
        })
    }

    /// Adds the entries of a whole line.
    pub(super) fn add_line(&mut self, source: Source<'_>) -> Result<(), FileError> {
        let text = line::trim(source.text);
        match self.kind {
            _ if text.is_empty() => {}
            KeyKind::Text => self.add_key(source, source.text, b"")?,
            KeyKind::Hex => {
                // Nearly all lines are bare, and looking for a comment costs more than reading them.
                let is_read = self.try_add_hash(source, text)?
                    || line::is_comment(text)
                    || line::unquote(text).is_empty()
                    || self.try_add_hash(source, line::unquote(line::without_comment(text)))?;
                if !is_read {
                    self.reject(Finding::Invalid, source);
                }
            }
            KeyKind::Host | KeyKind::Domain => {
                // Lists are often joined, so one may begin in the middle of the file.
                self.is_adblock |= line::is_adblock_header(text);
                self.add_hosts(source, Line::parse(text, self.is_adblock), b"")?;
            }
        }
        Ok(())
    }

    /// Adds the entry of a row, whose key is the text of `source`.
    pub(super) fn add_field(&mut self, source: Source<'_>, value: Option<&str>) -> Result<(), FileError> {
        let value = value.map(|value| self.value(source, value)).transpose()?.unwrap_or_default();
        let key = line::trim(source.text);
        match self.kind {
            _ if key.is_empty() => self.reject(Finding::Invalid, source),
            KeyKind::Text => self.add_key(source, source.text, &value)?,
            KeyKind::Hex => self.add_key(source, key, &value)?,
            // A URL may have blanks in its path.
            KeyKind::Host | KeyKind::Domain if key.contains("://") => self.add_key(source, key, &value)?,
            KeyKind::Host | KeyKind::Domain => self.add_hosts(source, Line::parse(key, false), &value)?,
        }
        Ok(())
    }

    fn value(&self, source: Source<'_>, text: &str) -> Result<Vec<u8>, FileError> {
        (self.parse_value)(text).map_err(|problem| FileError::Value { line: source.line, problem })
    }

    /// Adds `HASH` or `HASH:COUNT` if it is valid, and says whether it is.
    fn try_add_hash(&mut self, source: Source<'_>, text: &str) -> Result<bool, FileError> {
        Ok(match line::hash_and_count(text) {
            Some((hash, count)) => {
                is_key(self.kind, hash) && self.try_add(source, hash, &self.value(source, count)?)?
            }
            None => self.try_add(source, text, b"")?,
        })
    }

    fn add_hosts(&mut self, source: Source<'_>, line: Line<'_>, value: &[u8]) -> Result<(), SpillError> {
        match line {
            Line::Comment => {}
            Line::Plain(name) if line::is_local(name) => self.skip(source),
            Line::Plain(name) => self.add_key(source, name, value)?,
            Line::Hosts { address, names } => {
                let before = self.read.count;
                self.add_names(source, names.split_whitespace().filter(|name| !line::is_local(name)), value)?;
                if self.read.count > before && !line::is_sink(address) {
                    self.note(Finding::RealAddress, source);
                }
            }
            Line::Domains(_, names) => {
                self.add_names(source, names.split('/').map(|name| name.trim_start_matches(['*', '.'])), value)?;
                if self.kind == KeyKind::Host {
                    self.note(Finding::Subdomains, source);
                }
            }
            Line::Exception(names) => {
                names.split('/').for_each(|name| self.exceptions.add_exception(source.line, name));
                self.skip(source);
            }
            Line::OtherRule => self.reject(Finding::OtherRule, source),
            Line::Range => self.reject(Finding::Range, source),
            Line::Zone => self.reject(Finding::Zone, source),
            Line::Unbound => self.reject(Finding::Unbound, source),
            Line::Invalid => self.reject(Finding::Invalid, source),
        }
        Ok(())
    }

    /// Adds the valid names of a line, and counts the line once if it has others.
    fn add_names<'n>(
        &mut self,
        source: Source<'_>,
        names: impl Iterator<Item = &'n str>,
        value: &[u8],
    ) -> Result<(), SpillError> {
        let (before, mut invalid) = (self.read.count, None);
        for name in names {
            if !self.try_add(source, name, value)? {
                invalid.get_or_insert(name);
            }
        }
        match invalid {
            Some(text) if self.read.count > before => self.reject(Finding::Invalid, Source { text, ..source }),
            Some(_) => self.reject(Finding::Invalid, source),
            None if self.read.count == before => self.skip(source),
            None => {}
        }
        Ok(())
    }

    fn add_key(&mut self, source: Source<'_>, key: &str, value: &[u8]) -> Result<(), SpillError> {
        if !self.try_add(source, key, value)? {
            self.reject(Finding::Invalid, source);
        }
        Ok(())
    }

    /// Adds a key if it is valid, and says whether it is.
    fn try_add(&mut self, source: Source<'_>, key: &str, value: &[u8]) -> Result<bool, SpillError> {
        let finding = match self.kind {
            KeyKind::Text => {
                self.builder.add_normal(key.as_bytes(), value)?;
                (key.trim().len() < key.len()).then_some(Finding::Blanks)
            }
            KeyKind::Hex => {
                let Some(digits) = hex_digits(key) else { return Ok(false) };
                self.digits.clear();
                self.digits.extend(digits.iter().map(u8::to_ascii_lowercase));
                self.builder.add_normal(&self.digits, value)?;
                (*self.hex_length.get_or_insert(digits.len()) != digits.len()).then_some(Finding::OtherLength)
            }
            KeyKind::Host | KeyKind::Domain => {
                let Some(host) = normal_host(key) else { return Ok(false) };
                self.builder.add_normal(&host, value)?;
                self.exceptions.add_host(&host);
                has_path(key).then_some(Finding::Path)
            }
        };
        self.read.note(|| excerpt(key));
        if let Some(finding) = finding {
            self.note(finding, source);
        }
        Ok(true)
    }

    /// Counts a line that is not meant to be an entry.
    pub(super) fn skip(&mut self, source: Source<'_>) {
        self.skipped.note(|| source.to_string());
    }

    /// Counts a line that may be meant as an entry, but cannot be one.
    pub(super) fn reject(&mut self, finding: Finding, source: Source<'_>) {
        self.skip(source);
        self.note(finding, source);
    }

    pub(super) fn note(&mut self, finding: Finding, source: Source<'_>) {
        self.findings.entry(finding).or_default().note(|| source.to_string());
    }

    pub(super) fn warn(&mut self, warning: Option<String>) {
        self.warnings.extend(warning);
    }

    pub(super) fn finish(self) -> Result<ListFile, FileError> {
        self.check()?;
        let Self { kind, builder, read, skipped, findings, exceptions, mut warnings, .. } = self;
        let (overruled, list) = (exceptions.overruled(kind), builder.finish()?);
        warnings.extend(findings.iter().filter_map(|(finding, tally)| warning(tally, finding.advice(kind))));
        warnings.extend(warning(&overruled, "this exception is ignored, so what it exempts stays listed"));
        warnings.extend(list.warnings());
        Ok(ListFile { list, read, skipped, warnings })
    }

    /// Refuses a file of which too little was read.
    fn check(&self) -> Result<(), FileError> {
        let count = |finding| self.findings.get(&finding).map_or(0, |tally| tally.count);
        let example = |finding| self.findings.get(&finding).and_then(|tally| tally.example.clone());
        let (valid, ranges, others) = (self.read.count, count(Finding::Range), count(Finding::OtherRule));
        let faults = [Finding::Invalid, Finding::Zone, Finding::Unbound];
        let invalid: u64 = faults.into_iter().map(count).sum();
        if count(Finding::Zone) > valid {
            Err(FileError::Zone)
        } else if count(Finding::Unbound) > valid {
            Err(FileError::Unbound)
        } else if ranges * LINES_PER_STRAY_RANGE > valid + self.skipped.count {
            Err(FileError::Ranges { count: ranges, example: example(Finding::Range).unwrap_or_default() })
        } else if invalid > valid {
            let example = faults.into_iter().find_map(example).unwrap_or_default();
            Err(FileError::MostlyInvalid { kind: self.kind, invalid, valid, example })
        } else if others > valid && valid < ENOUGH_DOMAIN_RULES {
            Err(FileError::FewDomainRules { domains: valid, others })
        } else {
            Ok(())
        }
    }
}

fn warning(tally: &Tally, advice: &str) -> Option<String> {
    let example = tally.example.as_ref()?;
    Some(match tally.count {
        1 => format!("{example}: {advice}"),
        count => format!("{example} and {} more: {advice}", count - 1),
    })
}

/// Whether a text in a file is surely meant as a key of this kind.
pub(super) fn is_key(kind: KeyKind, text: &str) -> bool {
    match kind {
        KeyKind::Text => !text.is_empty(),
        KeyKind::Hex => hex_digits(text).is_some(),
        KeyKind::Host | KeyKind::Domain => normal_host(text).is_some(),
    }
}

/// The normal form of a text in a file, if the text is surely meant as a host.
///
/// A parser of URLs also finds a host in a title such as `domain`, in an e-mail address, and in a rank such as `7`, and
/// it reads `192.000.002.010` as octal.
fn normal_host(text: &str) -> Option<Cow<'_, [u8]>> {
    let normal = KeyKind::Host.normal_form(text.as_bytes()).ok()?;
    let (host, is_url) = (str::from_utf8(&normal).ok()?, text.contains("://"));
    let authority = text.split('/').next().unwrap_or(text);
    let is_meant = match host.parse() {
        Ok(IpAddr::V4(_)) => is_url || authority.split(':').next() == Some(host),
        _ => host.contains(['.', ':']) && (is_url || !authority.contains('@')),
    };
    is_meant.then_some(normal)
}

/// Whether a URL names less than its whole host.
fn has_path(key: &str) -> bool {
    let rest = key.split_once("://").map_or(key, |(_, rest)| rest);
    rest.split_once('/').is_some_and(|(host, path)| {
        let is_one_address = matches!(path, "32" | "128") && host.parse::<IpAddr>().is_ok();
        !path.is_empty() && !is_one_address
    })
}
