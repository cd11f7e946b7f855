//! The entries and exceptions of a list of hosts, domains or URLs.

use std::{borrow::Cow, iter, net::IpAddr};

use super::{Entries, Role};
use crate::{
    KeyKind, SpillError,
    file::{
        adblock,
        dns::Zone,
        finding::{Finding, Source, excerpt},
        line::{self, Dialect, Line, Syntax},
    },
    ranges::is_sink,
    rules::{Exception, Forms},
};

/// How many lines at the beginning of a file are searched for those of a zone.
const ZONE_SAMPLE_LINES: usize = 1_000;

/// What the other lines of a file say about the meaning of each.
#[derive(Default)]
pub(in crate::file) struct Form {
    pub(in crate::file) dialect: Dialect,
    /// Whether an Adblock list has begun after other entries.
    is_joined: bool,
    /// Whether dnsmasq blocks some names. Otherwise the names that it forwards are the list.
    blocks_names: bool,
    pub(in crate::file) zone: Option<Zone>,
}

impl Form {
    /// The form of the file that has this beginning.
    pub(in crate::file) fn of(beginning: &str, kind: KeyKind) -> Self {
        let lines = || silhouette_text::lines(beginning).map(line::trim).filter(|text| !line::is_comment(text));
        let is_blocking = |text| matches!(Line::parse(text, Dialect::default()), Line::Subtree(Syntax::Dnsmasq, _));
        let dialect = Dialect {
            is_adblock: adblock::is_list(lines()),
            has_pages: kind == KeyKind::Url,
            has_empty_columns: lines().all(|text| text.is_empty() || text.ends_with([',', ';'])),
        };
        Self {
            dialect,
            is_joined: false,
            blocks_names: lines().filter(|text| text.contains("=/")).any(is_blocking),
            zone: lines().take(ZONE_SAMPLE_LINES).any(Zone::has_line).then(Zone::default),
        }
    }
}

impl Entries<'_> {
    pub(super) fn add_line_of_hosts(&mut self, source: Source<'_>) -> Result<(), SpillError> {
        let text = line::trim(source.text);
        if adblock::is_header(text) && !self.form.dialect.is_adblock {
            // Lists are often joined. But one row of a feed must not turn all further URLs into patterns.
            self.form.is_joined = self.kind != KeyKind::Url;
            if self.read.count > 0 {
                self.note(Finding::JoinedList, source);
            }
        }
        let is_among_rules = self.form.dialect.is_adblock || self.form.is_joined && !text.contains("://");
        // Owners mix rules, wildcards and URLs in their allowlists.
        let is_adblock = is_among_rules && self.role == Role::Source;
        let dialect = Dialect { is_adblock, has_pages: self.kind == KeyKind::Url, ..self.form.dialect };
        let mut zone = self.form.zone.take();
        let line = zone.as_mut().and_then(|zone| zone.parse(source.text)).unwrap_or_else(|| Line::parse(text, dialect));
        if line == Line::OtherRule && text.starts_with("*.") && line::is_bare_name(&text[2..]) {
            self.note(Finding::JoinedList, source);
        }
        self.add_hosts(source, line, b"")?;
        self.form.zone = zone;
        Ok(())
    }

    pub(super) fn add_field_of_hosts(&mut self, source: Source<'_>, value: &[u8]) -> Result<(), SpillError> {
        let (key, dialect) =
            (line::trim(source.text), Dialect { has_pages: self.kind == KeyKind::Url, ..Dialect::default() });
        // A URL may have blanks in its path.
        let line = if key.contains("://") && !key.starts_with(['|', '@']) {
            Line::Plain(key)
        } else {
            Line::parse(key, dialect)
        };
        self.add_hosts(source, line, value)
    }

    fn add_hosts(&mut self, source: Source<'_>, line: Line<'_>, value: &[u8]) -> Result<(), SpillError> {
        let add = |entries: &mut Self, name: &str| entries.try_add_host(source, name, Forms::PLAIN, value);
        let is_source = self.role == Role::Source;
        match line {
            Line::Comment => {}
            Line::Plain(name) if line::is_local(name) => self.skip(source),
            Line::Plain(name) => _ = self.add_each(source, iter::once(name), add)?,
            Line::Hosts { address, names } => {
                let names = names.split_whitespace().filter(|name| !line::is_local(name));
                if self.add_each(source, names, add)? && is_source && !is_sink(address) {
                    self.note(Finding::RealAddress, source);
                }
            }
            Line::Redirected(name) => {
                self.add_hosts(source, Line::named(name), value)?;
                self.note(Finding::Redirected, source);
            }
            Line::Forwarded(names) if self.form.blocks_names => {
                self.add_hosts(source, Line::Exception(Exception::FromParents, Forms::PLAIN, names), value)?;
                self.note(Finding::Forwarded, source);
            }
            Line::Forwarded(names) => self.add_hosts(source, Line::Subtree(Syntax::Dnsmasq, names), value)?,
            Line::Subtree(syntax, names) if is_source => {
                let add = |entries: &mut Self, name: &str| entries.try_add_host(source, name, syntax.forms(), value);
                if self.add_each(source, names_of(names, syntax.forms()), add)? && self.kind == KeyKind::Host {
                    self.note(Finding::Subdomains, source);
                }
            }
            Line::Subtree(syntax, names) => {
                self.add_hosts(source, Line::Exception(Exception::Subtree, syntax.forms(), names), value)?;
                if matches!(syntax, Syntax::Adblock(_)) {
                    self.note(Finding::BlockingRule, source);
                }
            }
            Line::Exception(exception, forms, names) => {
                let add =
                    |entries: &mut Self, name: &str| Ok(entries.try_add_exception(source, name, exception, forms));
                self.add_each(source, names_of(names, forms), add)?;
            }
            Line::OtherRule if is_source && adblock::blocks_page(source.text) => self.reject(Finding::PageRule, source),
            Line::OtherRule => self.reject(Finding::OtherRule, source),
            Line::OtherRecord => self.reject(Finding::OtherRecord, source),
            Line::Range => self.reject(Finding::Range, source),
            Line::Invalid => self.reject(Finding::Invalid, source),
        }
        Ok(())
    }

    /// Adds the valid names of a line, and counts the line once if it has others. Returns whether any was valid.
    fn add_each<'n>(
        &mut self,
        source: Source<'_>,
        names: impl Iterator<Item = &'n str>,
        try_add: impl Fn(&mut Self, &str) -> Result<bool, SpillError>,
    ) -> Result<bool, SpillError> {
        let (mut is_added, mut invalid) = (false, None);
        for name in names {
            if try_add(self, name)? {
                is_added = true;
            } else {
                invalid.get_or_insert(name);
            }
        }
        match invalid {
            Some(text) if is_added => self.reject(Finding::Invalid, Source { text, ..source }),
            Some(_) => self.reject(Finding::Invalid, source),
            None if is_added => {}
            None => self.skip(source),
        }
        Ok(is_added)
    }

    fn try_add_host(
        &mut self,
        source: Source<'_>,
        typed: &str,
        forms: Forms,
        value: &[u8],
    ) -> Result<bool, SpillError> {
        let Some(key) = normal_form(self.kind, typed) else { return Ok(false) };
        self.add_normal(typed, &key, forms, value)?;
        let (page, fragment) = page_of(typed).split_once('#').unwrap_or((page_of(typed), ""));
        let has_lost_page = self.kind != KeyKind::Url && !page.is_empty();
        if has_lost_page || fragment.contains(char::is_alphanumeric) && !key.contains(&b'/') {
            let finding = if has_lost_page { Finding::Page } else { Finding::Fragment };
            match self.role {
                Role::Source if self.builder.frees(&key, forms) => {}
                Role::Source => self.note(finding, source),
                Role::Allowlist => self.note(Finding::AllowedPage, source),
            }
        }
        Ok(true)
    }

    fn try_add_exception(&mut self, source: Source<'_>, typed: &str, exception: Exception, forms: Forms) -> bool {
        let Some(mut key) = normal_form(self.kind, typed) else { return false };
        // URLs lose their `www.`, but an exception for that host must not free its siblings.
        let has_lost_www =
            !key.contains(&b'/') && normal_form(KeyKind::Host, typed).is_some_and(|host| host.len() > key.len());
        if has_lost_www && matches!(exception, Exception::Subtree | Exception::FromParents) {
            key.to_mut().push(b'/');
        }
        match self.role {
            Role::Source => {
                self.builder.add_exception(&key, exception, forms);
                self.exceptions.note(|| source.to_string());
            }
            Role::Allowlist => {
                self.builder.add_exception(&key, exception, Forms::ALLOWLIST);
                self.read.note(|| excerpt(typed));
            }
        }
        true
    }
}

/// The names of a rule. dnsmasq separates several with slashes, whereas an Adblock rule may have a path.
fn names_of(names: &str, forms: Forms) -> impl Iterator<Item = &str> {
    let most = if forms == Forms::PLAIN { usize::MAX } else { 1 };
    names.splitn(most, '/').map(|name| name.trim_start_matches(['*', '.']))
}

/// The normal form of a text in a file, if the text is surely meant as a host or URL.
///
/// A parser of URLs also finds a host in a title such as `domain`, in an e-mail address, and in a rank such as `7`, and
/// it reads `192.000.002.010` as octal.
pub(super) fn normal_form(kind: KeyKind, text: &str) -> Option<Cow<'_, [u8]>> {
    let text = without_full_mask(text);
    let normal = kind.normal_form(text.as_bytes()).ok()?;
    let host = str::from_utf8(normal.split(|byte| *byte == b'/').next()?).ok()?;
    let (authority, is_url) = (text.split(['/', '?']).next().unwrap_or(text), text.contains("://"));
    let is_meant = match host.parse() {
        Ok(IpAddr::V4(_)) => is_url || authority.split(':').next() == Some(host),
        _ => host.contains(['.', ':']) && (is_url || !authority.contains('@')),
    };
    // The reader replaces bytes that are not UTF-8, and no browser would ask for the result.
    (is_meant && (kind != KeyKind::Url || !text.contains(char::REPLACEMENT_CHARACTER))).then_some(normal)
}

/// `192.0.2.1/32` is an address, and not a page.
fn without_full_mask(text: &str) -> &str {
    match text.split_once('/') {
        Some((address, "32" | "128")) if address.parse::<IpAddr>().is_ok() => address,
        _ => text,
    }
}

/// What follows the host of a URL and the slash after it.
fn page_of(typed: &str) -> &str {
    let typed = without_full_mask(typed);
    let rest = typed.split_once("://").filter(|(scheme, _)| !scheme.contains('/')).map_or(typed, |(_, rest)| rest);
    let page = &rest[rest.find(['/', '?', '#']).unwrap_or(rest.len())..];
    page.strip_prefix('/').unwrap_or(page)
}
