//! Collects the entries of a file, counts what gave none, and decides whether the result is a list.

mod addresses;
mod hosts;

use hosts::Context;
use silhouette_text::TextReader;

use super::{
    error::FileError,
    finding::{Finding, Findings, Source, excerpt},
    form::Form,
    key::is_key,
    line,
};
use crate::{
    FileSummary, KeyKind, ListBuilder, SpillError, Tally,
    compilation::file_name,
    key::hex_digits,
    rules::{Exception, Forms},
};

/// The directive with which an Adblock list includes another file. It looks like a comment.
const INCLUDE: &str = "!#include ";
/// An Adblock list with this many rules for whole domains is read, however many other rules it has.
const ENOUGH_DOMAIN_RULES: u64 = 10;
/// A source is a filter, which has exceptions of its own, if one in this many entries is a blocking rule. A feed has none.
const LINES_PER_OWN_RULE: u64 = 10;
/// A file is refused if it has more ranges than one in this many lines. Fewer are stray lines, and get a warning.
const LINES_PER_STRAY_RANGE: u64 = 100;
/// A shorter file may still have this many, up to a tenth of its lines. The page `192.0.2.7/1` looks like a range.
const FEW_STRAY_RANGES: u64 = 3;
/// A source is not published if more than one in this many rows is bad. At 1 %, four submitted lines would stop a feed of 300.
const ROWS_PER_BAD_ROW: u64 = 10;
/// A short source may still have this many.
const FEW_BAD_ROWS: u64 = 3;
/// No bucket has room for a longer value beside its key and its proof.
const MAX_VALUE_BYTES: usize = 65_000;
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
    context: Context,
    /// Whether U+FFFD may stand for bytes that are not UTF-8.
    pub(super) has_replaced_bytes: bool,
    first_invalid_value: Option<FileError>,
    read: Tally,
    exceptions: Tally,
    skipped: Tally,
    findings: Findings,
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
        builder.begin_file();
        Self {
            kind: builder.kind(),
            role,
            builder,
            parse_value,
            form: Form::Plain,
            context: Context::default(),
            has_replaced_bytes: false,
            first_invalid_value: None,
            read: Tally::default(),
            exceptions: Tally::default(),
            skipped: Tally::default(),
            findings: Findings::default(),
            digits: Vec::new(),
            hex_length: None,
            value_bytes: 0,
            longest_value: None,
            warnings: Vec::new(),
        }
    }

    /// Notes whether the text so far was valid UTF-8, including its next line. Returns whether there is such a line.
    pub(super) fn prepare_for(&mut self, text: &mut TextReader<'_>) -> Result<bool, FileError> {
        let has_more = !text.peek()?.is_empty();
        self.has_replaced_bytes = text.has_replaced();
        Ok(has_more)
    }

    fn is_damaged(&self, text: &str) -> bool {
        self.has_replaced_bytes && text.contains(char::REPLACEMENT_CHARACTER)
    }

    /// Adds the entries of a whole line.
    pub(super) fn add_line(&mut self, source: Source<'_>) -> Result<(), FileError> {
        let text = line::trim(source.text);
        match self.kind {
            _ if text.is_empty() => {}
            KeyKind::Text => self.add_text(source, b"")?,
            _ if text.starts_with(INCLUDE) => self.note_include(source, &text[INCLUDE.len()..]),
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

    /// Warns of a file that an Adblock list includes, unless the list has an input of that name.
    fn note_include(&mut self, source: Source<'_>, path: &str) {
        if !self.builder.input_file_names.iter().any(|name| name == file_name(path)) {
            let finding = if self.role == Role::Source { Finding::IncludedSource } else { Finding::IncludedAllowlist };
            self.note(finding, source);
        }
    }

    /// Adds the entry of a row, whose key is the text of `source`.
    pub(super) fn add_field(
        &mut self,
        source: Source<'_>,
        value: Option<&str>,
        is_among_urls: bool,
    ) -> Result<(), FileError> {
        let Some(value) = value.map_or(Some(Vec::new()), |value| self.value(source, value)) else { return Ok(()) };
        let key = line::trim(source.text);
        match self.kind {
            KeyKind::Text => self.add_text(source, &value)?,
            KeyKind::Hex => {
                if !self.try_add_hash(source, key, &value)? {
                    self.reject(Finding::Invalid, source);
                }
            }
            KeyKind::Ip => self.add_range(source, key, &value),
            KeyKind::Host | KeyKind::Domain | KeyKind::Url => self.add_field_of_hosts(source, &value, is_among_urls)?,
        }
        Ok(())
    }

    /// The bytes of a row's value. If it is bad, this rejects the row.
    fn value(&mut self, source: Source<'_>, text: &str) -> Option<Vec<u8>> {
        let parsed = match (self.parse_value)(text) {
            // The key matters more than its note.
            Ok(_) if self.is_damaged(text) => {
                self.note(Finding::ValueNotUtf8, source);
                Ok(Vec::new())
            }
            Ok(value) if value.len() > MAX_VALUE_BYTES => Err(Finding::LongValue),
            Ok(value) => Ok(value),
            Err(problem) => {
                self.first_invalid_value.get_or_insert(FileError::Value { line: source.line, problem });
                Err(Finding::InvalidValue)
            }
        };
        let value = parsed.map_err(|finding| self.reject(finding, source)).ok()?;
        self.value_bytes += value.len() as u64;
        if value.len() > self.longest_value.as_ref().map_or(NOTABLE_VALUE_BYTES, |(bytes, _)| *bytes) {
            self.longest_value = Some((value.len(), source.to_string()));
        }
        Some(value)
    }

    fn add_text(&mut self, source: Source<'_>, value: &[u8]) -> Result<(), SpillError> {
        let key = source.text;
        if self.is_damaged(key) {
            self.reject(Finding::NotUtf8, source);
            return Ok(());
        }
        self.add_normal(key, key.as_bytes(), Forms::PLAIN, value)?;
        if self.read.count == 1 && silhouette_table::is_comment(key) {
            self.note(Finding::Comment, source);
        } else if key.trim().len() < key.len() {
            self.note(Finding::Blanks, source);
        } else if key.starts_with("http://") || key.starts_with("https://") {
            self.note(Finding::UrlAsText, source);
        } else if line::is_caseless_wallet(key) {
            self.note(Finding::Wallet, source);
        }
        Ok(())
    }

    /// Adds `HASH` or `HASH:COUNT` if its hash is valid, and says whether it is.
    fn try_add_counted_hash(&mut self, source: Source<'_>, text: &str) -> Result<bool, FileError> {
        Ok(match line::hash_and_count(text) {
            Some((hash, count)) if is_key(self.kind, hash) => {
                let Some(count) = self.value(source, count) else { return Ok(true) };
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
        self.findings.note(finding, source);
    }

    pub(super) fn warn(&mut self, warning: String) {
        self.warnings.push(warning);
    }

    pub(super) fn finish(mut self) -> Result<FileSummary, FileError> {
        self.check()?;
        self.builder.end_file(self.context.rules * LINES_PER_OWN_RULE > self.read.count);
        let form = Some(if self.form.suits(self.kind) { self.form } else { Form::Plain }.name());
        if self.findings.count(Finding::UrlAsText) * KEYS_PER_STRAY_URL < self.read.count {
            self.findings.forget(Finding::UrlAsText);
        }
        let Self { kind, read, exceptions, skipped, findings, value_bytes, longest_value, mut warnings, .. } = self;
        warnings.extend(findings.warnings(kind));
        let stands_out = |(bytes, _): &(usize, _)| *bytes as u64 * read.count > NOTABLE_VALUE_FACTOR * value_bytes;
        warnings.extend(longest_value.filter(stands_out).map(|(bytes, row)| {
            format!(
                "{row}: its value has {bytes} bytes, far more than most, and enlarges every lookup; shorten it, or give --column \
                 only the keys"
            )
        }));
        Ok(FileSummary { form, read, exceptions, skipped, warnings })
    }

    /// Refuses a file of which too little was read.
    fn check(&mut self) -> Result<(), FileError> {
        let (kind, findings) = (self.kind, &self.findings);
        let count = |finding: &Finding| findings.count(*finding);
        let (invalid, ranges) = (Finding::OF_BAD_ROWS.iter().map(count).sum(), count(&Finding::Range));
        let others = count(&Finding::OtherRule) + count(&Finding::PageRule);
        let valid = self.read.count + self.exceptions.count;
        let lines = valid + self.skipped.count;
        if self.role == Role::Source && invalid > FEW_BAD_ROWS && invalid * ROWS_PER_BAD_ROW > valid + invalid {
            self.builder.note_bad_rows(invalid, valid + invalid);
        }
        if ranges > (lines / LINES_PER_STRAY_RANGE).max(FEW_STRAY_RANGES.min(lines / 10)) {
            Err(FileError::Ranges { count: ranges, example: findings.example(Finding::Range) })
        } else if invalid > valid || count(&Finding::NotAString) >= valid.max(1) {
            let commonest = Finding::OF_BAD_ROWS.into_iter().max_by_key(count).unwrap_or(Finding::Invalid);
            Err(match (commonest, self.first_invalid_value.take()) {
                (Finding::Invalid, _) => {
                    FileError::MostlyInvalid { kind, invalid, valid, example: findings.example(commonest) }
                }
                (Finding::InvalidValue, Some(error)) => error,
                (Finding::NotAString, _) => FileError::JsonObjects,
                _ => FileError::MostlyUnreadable(findings.warning(commonest, kind)),
            })
        } else if others > self.read.count && self.read.count < ENOUGH_DOMAIN_RULES {
            Err(FileError::FewDomainRules { domains: self.read.count, others })
        } else {
            Ok(())
        }
    }
}
