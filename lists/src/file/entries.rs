//! Collects the entries of a file, counts what gave none, and decides whether the result is a list.

mod addresses;
mod hosts;

use std::collections::BTreeMap;

pub(super) use hosts::Form;

use super::{
    FileError, FileSummary,
    finding::{Finding, Source, excerpt},
    line,
};
use crate::{
    KeyKind, ListBuilder, SpillError, Tally,
    builder::range_of,
    key::hex_digits,
    rules::{Exception, Forms},
};

/// An Adblock list with this many rules for whole domains is read, however many other rules it has.
const ENOUGH_DOMAIN_RULES: u64 = 10;
/// A file is refused if it has more ranges than one in this many lines. Fewer are stray lines, and get a warning.
const LINES_PER_STRAY_RANGE: u64 = 100;
/// URLs among `text` get a warning from one in this many keys on. Lists of passwords have a few.
const KEYS_PER_STRAY_URL: u64 = 10;
/// A value gets a warning from this length on, if it is also far longer than most. A usual bucket has about as many bytes.
const NOTABLE_VALUE_BYTES: usize = 2_000;
const NOTABLE_VALUE_FACTOR: u64 = 10;

/// Converts the text of a value to bytes.
pub(super) type ParseValue<'a> = &'a dyn Fn(&str) -> Result<Vec<u8>, String>;

/// What a file's entries are for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Source,
    Allowlist,
}

/// The entries of a file so far.
pub(super) struct Entries<'a> {
    pub(super) kind: KeyKind,
    role: Role,
    builder: &'a mut ListBuilder,
    parse_value: ParseValue<'a>,
    pub(super) form: Form,
    read: Tally,
    exceptions: Tally,
    skipped: Tally,
    findings: BTreeMap<Finding, Tally>,
    /// The normal form of the latest hexadecimal key. Its memory serves all of them.
    digits: Vec<u8>,
    /// The length of the first hexadecimal key.
    hex_length: Option<usize>,
    value_bytes: u64,
    /// The length and the row of the longest value, if it is notable.
    longest_value: Option<(usize, String)>,
    warnings: Vec<String>,
}

impl<'a> Entries<'a> {
    pub(super) fn new(builder: &'a mut ListBuilder, role: Role, parse_value: ParseValue<'a>) -> Self {
        Self {
            kind: builder.kind(),
            role,
            builder,
            parse_value,
            form: Form::default(),
            read: Tally::default(),
            exceptions: Tally::default(),
            skipped: Tally::default(),
            findings: BTreeMap::new(),
            digits: Vec::new(),
            hex_length: None,
            value_bytes: 0,
            longest_value: None,
            warnings: Vec::new(),
        }
    }

    /// Adds the entries of a whole line.
    pub(super) fn add_line(&mut self, source: Source<'_>) -> Result<(), FileError> {
        let text = line::trim(source.text);
        match self.kind {
            _ if text.is_empty() => {}
            KeyKind::Text => self.add_text(source, b"")?,
            KeyKind::Hex => {
                // Nearly all lines are bare, and looking for a comment costs more than reading them.
                let is_read = self.try_add_counted_hash(source, text)?
                    || line::is_comment(text)
                    || line::unquote(text).is_empty()
                    || self.try_add_counted_hash(source, line::unquote(line::without_comment(text)))?;
                if !is_read {
                    self.reject(Finding::Invalid, source);
                }
            }
            KeyKind::Ip => self.add_line_of_addresses(source),
            KeyKind::Host | KeyKind::Domain | KeyKind::Url => self.add_line_of_hosts(source)?,
        }
        Ok(())
    }

    /// Adds the entry of a row, whose key is the text of `source`.
    pub(super) fn add_field(&mut self, source: Source<'_>, value: Option<&str>) -> Result<(), FileError> {
        let value = value.map(|value| self.value(source, value)).transpose()?.unwrap_or_default();
        let key = line::trim(source.text);
        match self.kind {
            _ if key.is_empty() => self.reject(Finding::Invalid, source),
            KeyKind::Text => self.add_text(source, &value)?,
            KeyKind::Hex => {
                if !self.try_add_hash(source, key, &value)? {
                    self.reject(Finding::Invalid, source);
                }
            }
            KeyKind::Ip => self.add_range(source, key, &value),
            KeyKind::Host | KeyKind::Domain | KeyKind::Url => self.add_field_of_hosts(source, &value)?,
        }
        Ok(())
    }

    fn value(&mut self, source: Source<'_>, text: &str) -> Result<Vec<u8>, FileError> {
        let value = (self.parse_value)(text).map_err(|problem| FileError::Value { line: source.line, problem })?;
        self.value_bytes += value.len() as u64;
        if value.len() > self.longest_value.as_ref().map_or(NOTABLE_VALUE_BYTES, |(bytes, _)| *bytes) {
            self.longest_value = Some((value.len(), source.to_string()));
        }
        Ok(value)
    }

    fn add_text(&mut self, source: Source<'_>, value: &[u8]) -> Result<(), SpillError> {
        let key = source.text;
        self.add_normal(key, key.as_bytes(), Forms::PLAIN, value)?;
        if key.trim().len() < key.len() {
            self.note(Finding::Blanks, source);
        } else if key.starts_with("http://") || key.starts_with("https://") {
            self.note(Finding::UrlAsText, source);
        } else if line::is_caseless_wallet(key) {
            self.note(Finding::Wallet, source);
        }
        Ok(())
    }

    /// Adds `HASH` or `HASH:COUNT` if it is valid, and says whether it is.
    fn try_add_counted_hash(&mut self, source: Source<'_>, text: &str) -> Result<bool, FileError> {
        Ok(match line::hash_and_count(text) {
            Some((hash, count)) if is_key(self.kind, hash) => {
                let count = self.value(source, count)?;
                self.try_add_hash(source, hash, &count)?
            }
            Some(_) => false,
            None => self.try_add_hash(source, text, b"")?,
        })
    }

    fn try_add_hash(&mut self, source: Source<'_>, key: &str, value: &[u8]) -> Result<bool, SpillError> {
        let Some(typed) = hex_digits(key) else { return Ok(false) };
        let mut digits = std::mem::take(&mut self.digits);
        digits.clear();
        digits.extend(typed.iter().map(u8::to_ascii_lowercase));
        self.add_normal(key, &digits, Forms::PLAIN, value)?;
        self.digits = digits;
        if *self.hex_length.get_or_insert(typed.len()) != typed.len() {
            self.note(Finding::OtherLength, source);
        }
        Ok(true)
    }

    /// Adds a key in normal form to the list, or to its allowlist.
    fn add_normal(&mut self, typed: &str, key: &[u8], forms: Forms, value: &[u8]) -> Result<(), SpillError> {
        match self.role {
            Role::Source => self.builder.add_normal(key, forms, value)?,
            Role::Allowlist => self.builder.add_exception(key, Exception::Name, Forms::ALLOWLIST),
        }
        self.read.note(|| excerpt(typed));
        Ok(())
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

    pub(super) fn finish(mut self) -> Result<FileSummary, FileError> {
        self.check()?;
        if self.count(Finding::UrlAsText) * KEYS_PER_STRAY_URL < self.read.count {
            self.findings.remove(&Finding::UrlAsText);
        }
        let Self { kind, read, exceptions, skipped, findings, value_bytes, longest_value, mut warnings, .. } = self;
        warnings.extend(findings.iter().filter_map(|(finding, tally)| finding.warning(tally, kind)));
        let stands_out = |(bytes, _): &(usize, _)| *bytes as u64 * read.count > NOTABLE_VALUE_FACTOR * value_bytes;
        warnings.extend(longest_value.filter(stands_out).map(|(bytes, row)| {
            format!(
                "{row}: its value has {bytes} bytes, far more than most, and enlarges every lookup; shorten it, or give --column \
                 only the keys"
            )
        }));
        Ok(FileSummary { read, exceptions, skipped, warnings })
    }

    fn count(&self, finding: Finding) -> u64 {
        self.findings.get(&finding).map_or(0, |tally| tally.count)
    }

    /// Refuses a file of which too little was read.
    fn check(&self) -> Result<(), FileError> {
        let example = |finding| self.findings.get(&finding).and_then(|tally| tally.example.clone()).unwrap_or_default();
        let (invalid, ranges) = (self.count(Finding::Invalid), self.count(Finding::Range));
        let others = self.count(Finding::OtherRule) + self.count(Finding::PageRule);
        let valid = self.read.count + self.exceptions.count;
        if ranges * LINES_PER_STRAY_RANGE > valid + self.skipped.count {
            Err(FileError::Ranges { count: ranges, example: example(Finding::Range) })
        } else if invalid > valid {
            Err(FileError::MostlyInvalid { kind: self.kind, invalid, valid, example: example(Finding::Invalid) })
        } else if others > self.read.count && self.read.count < ENOUGH_DOMAIN_RULES {
            Err(FileError::FewDomainRules { domains: self.read.count, others })
        } else {
            Ok(())
        }
    }
}

/// Whether a text in a file is surely meant as a key of this kind.
pub(super) fn is_key(kind: KeyKind, text: &str) -> bool {
    match kind {
        KeyKind::Text => !text.is_empty(),
        KeyKind::Hex => hex_digits(text).is_some(),
        KeyKind::Ip => range_of(text.as_bytes()).is_ok(),
        KeyKind::Host | KeyKind::Domain | KeyKind::Url => hosts::normal_form(kind, text).is_some(),
    }
}
