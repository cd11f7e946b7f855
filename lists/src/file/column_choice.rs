//! Chooses the column of a table that most likely has the keys. Publishers are advised to select it.
//!
//! Many fields pass for a host: a client's address, a user such as `ann.lee`, a file such as `invoice.exe`, and a referrer. Logs
//! and feeds often have those before the keys, so the columns are ranked.

use std::{cmp::Reverse, net::IpAddr};

use silhouette_table::Row;

use super::{
    line,
    table::{KeyTable, is_sink},
};
use crate::KeyKind;

/// Lines of at least this many words are a log. Squid's have ten, and so have those of the Common Log Format.
const MIN_LOG_COLUMNS: usize = 6;
/// A log has many rows for failed requests, so one key in this many rows is enough there.
const LOG_ROWS_PER_KEY: usize = 5;
/// Top-level domains that are in use, although no registry has them.
const UNREGISTERED_DOMAINS: [&str; 8] = ["corp", "example", "home", "internal", "invalid", "lan", "local", "test"];
/// Parts of the names that columns of keys have.
const KEY_NAMES: [&str; 7] = ["domain", "host", "indicator", "ioc", "query", "uri", "url"];
/// What logs write for a missing field.
const PLACEHOLDERS: [&str; 2] = ["-", "\"-\""];

/// How well a column suits as that of the keys. The fields are compared in their order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// `None` unless it has URLs, in a table where those beat names.
    wanted_urls: Option<UrlClass>,
    usual_host: HostClass,
    name: NameClass,
    /// A feed's links to its own reports all have the same host.
    has_several_hosts: bool,
    position: Reverse<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum UrlClass {
    NamesWithPorts,
    Whole,
}

/// A later class is more likely to be listed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum HostClass {
    /// A name without a known top-level domain, or a hash.
    Other,
    PrivateAddress,
    PublicAddress,
    NameOrUrl,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum NameClass {
    /// The name of a column that only describes a row, such as its referrer, its client or the title of its page.
    Detail,
    Other,
    Key,
}

impl KeyTable<'_> {
    /// The column, from 0, that most likely has the keys. `None` unless some column is full of hosts or hashes.
    pub(super) fn key_column(&self) -> Option<usize> {
        let names = self.commented_row();
        let candidates = (0..self.width).filter(|index| self.is_full_of_keys(*index));
        candidates.filter_map(|index| self.rank(index, names.as_ref())).max().map(|rank| rank.position.0)
    }

    /// Whether hosts or hashes are the usual fields of a column.
    fn is_full_of_keys(&self, index: usize) -> bool {
        let rows_per_key = if self.is_log() { LOG_ROWS_PER_KEY } else { 2 };
        let rows = self.fields_in(index).filter(|field| !PLACEHOLDERS.contains(field)).count();
        self.keys_in(index).count() * rows_per_key > rows
    }

    /// The hosts or hashes in the first rows of a column. The `0.0.0.0` of a hosts file is not one.
    fn keys_in(&self, index: usize) -> impl Iterator<Item = &str> {
        self.fields_in(index).filter(|field| self.is_typical(field) && !is_sink(field))
    }

    /// The trimmed fields of a column in the sample, apart from the first row of several, which may be a header row.
    fn fields_in(&self, index: usize) -> impl Iterator<Item = &str> {
        let header = self.first_row().map_or(0, |first| first.line);
        let below = self.first_rows.iter().position(|row| row.line > header);
        self.first_rows[below.unwrap_or(0)..]
            .iter()
            .map(move |row| row.fields.get(index).map_or("", |field| field.trim()))
    }

    /// Whether the rows are the lines of a log, which are split at blanks.
    pub(super) fn is_log(&self) -> bool {
        self.separator.is_blank() && self.width >= MIN_LOG_COLUMNS
    }

    /// Whether this is a log of requests. Its lines may begin with an address, as those of a hosts file do.
    pub(super) fn is_log_of_requests(&self) -> bool {
        let has_comments = self.most(|row| row.fields.iter().any(|field| line::is_comment(field)));
        self.kind.has_hosts() && self.is_log() && !has_comments && self.key_column().is_some_and(|index| index > 2)
    }

    /// Whether a word is a URL, a name under a known top-level domain, or an address.
    pub(super) fn is_surely_a_host(&self, word: &str) -> bool {
        self.is_typical(word) && self.class_of(word, &self.host_of(word)) != HostClass::Other
    }

    /// `None` if the column has no key.
    fn rank(&self, index: usize, commented_names: Option<&Row<'_>>) -> Option<Rank> {
        let keys: Vec<_> = self.keys_in(index).map(|key| (key, self.host_of(key))).collect();
        let mut classes: Vec<_> = keys.iter().map(|(key, host)| self.class_of(key, host)).collect();
        classes.sort_unstable();
        let usual_host = *classes.get(classes.len() / 2)?;

        let headers =
            [self.first_row().filter(|first| !first.fields.iter().any(|it| self.is_typical(it))), commented_names];
        let name = headers.into_iter().flatten().find_map(|header| header.fields.get(index));
        let mut name = name.map_or(NameClass::Other, |name| NameClass::of(&name.to_lowercase()));
        if name == NameClass::Other && self.has_referrers(index) {
            name = NameClass::Detail;
        }
        // A proxy logs a tunnel as `name:443`.
        let urls = keys.iter().filter(|(key, _)| key.contains([':', '/'])).count();
        let has_urls = usual_host == HostClass::NameOrUrl && urls * 2 > keys.len() && name != NameClass::Detail;
        let has_wanted_urls = has_urls && (self.kind == KeyKind::Url || self.is_log());
        let url_class =
            if keys.iter().any(|(key, _)| key.contains('/')) { UrlClass::Whole } else { UrlClass::NamesWithPorts };
        Some(Rank {
            wanted_urls: has_wanted_urls.then_some(url_class),
            usual_host,
            name,
            has_several_hosts: keys.iter().any(|(_, host)| *host != keys[0].1),
            position: Reverse(index),
        })
    }

    /// Whether most keys of a column are URLs that lack the path in their row.
    fn has_referrers(&self, index: usize) -> bool {
        let is_referrer = |row: &&Row<'_>| has_other_path(row, row.field(index));
        self.first_rows.iter().filter(is_referrer).count() * 2 > self.keys_in(index).count()
    }

    /// A hash or a range of addresses stands for itself.
    fn host_of(&self, key: &str) -> String {
        let host = KeyKind::Host.normal_form(key.as_bytes()).ok().filter(|_| self.kind != KeyKind::Hex);
        host.map_or_else(|| key.to_owned(), |host| String::from_utf8_lossy(&host).into_owned())
    }

    fn class_of(&self, key: &str, host: &str) -> HostClass {
        let has_known_domain = || {
            host.rsplit('.').next().is_some_and(|last| UNREGISTERED_DOMAINS.contains(&last))
                || psl2::lookup(host).is_some_and(|name| name.is_known())
        };
        match host.parse() {
            _ if self.kind.has_hosts() && key.contains("://") => HostClass::NameOrUrl,
            Ok(IpAddr::V4(address)) if address.is_private() => HostClass::PrivateAddress,
            Ok(IpAddr::V6(address)) if address.is_unique_local() => HostClass::PrivateAddress,
            Err(_) if self.kind != KeyKind::Ip && has_known_domain() => HostClass::NameOrUrl,
            Err(_) if self.kind != KeyKind::Ip => HostClass::Other,
            _ => HostClass::PublicAddress,
        }
    }
}

/// Whether a row has a path that is not in this URL, which is then a referrer and not the URL of the request.
fn has_other_path(row: &Row<'_>, url: &str) -> bool {
    let paths = || row.fields.iter().flat_map(|field| field.split([' ', '"'])).filter(|word| word.starts_with('/'));
    url.contains("://") && paths().next().is_some() && paths().all(|path| !url.contains(path))
}

impl NameClass {
    fn of(name: &str) -> Self {
        if ["client", "refer", "title"].iter().any(|part| name.contains(part)) {
            Self::Detail
        } else if KEY_NAMES.iter().any(|part| name.contains(part)) {
            Self::Key
        } else {
            Self::Other
        }
    }
}
