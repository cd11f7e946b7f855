//! The blocking rules of DNS servers: dnsmasq, Unbound, and response policy zones (RPZ).
//!
//! In all three, the most specific rule for a name wins. So their exceptions free a name only from broader entries.

use std::net::IpAddr;

use super::{
    key::is_key,
    line::{Line, Syntax},
};
use crate::{
    KeyKind,
    host::MAX_NAME_BYTES,
    ranges::is_sink,
    rules::{Exception, Forms},
};

/// The types of a `local-zone` of Unbound that keep its names from being resolved.
const BLOCKING_ZONES: [&str; 11] = [
    "always_deny",
    "always_nodata",
    "always_null",
    "always_nxdomain",
    "always_refuse",
    "deny",
    "inform_deny",
    "inform_redirect",
    "redirect",
    "refuse",
    "static",
];
/// The types with which they are resolved as usual.
const TRANSPARENT_ZONES: [&str; 6] =
    ["always_transparent", "inform", "nodefault", "noview", "transparent", "typetransparent"];
/// A rule of RPZ that ends with one of these labels is about an address or a name server, and not about the queried name.
const OTHER_TRIGGERS: [&str; 4] = ["rpz-client-ip", "rpz-ip", "rpz-nsdname", "rpz-nsip"];
/// The types of records that such zones have.
const RECORD_TYPES: [&str; 6] = ["A", "AAAA", "CNAME", "NS", "SOA", "TXT"];

/// Parses `address=/a.example/b.example/0.0.0.0` and the like.
pub(super) fn dnsmasq(word: &str) -> Option<Line<'_>> {
    let (option, rest) = word.split_once("=/")?;
    let (names, target) = rest.rsplit_once('/')?;
    let is_nowhere = target.is_empty() || target.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified());
    match option {
        // This sends the names to the usual servers again.
        "server" | "local" if target == "#" => Some(Line::Exception(Exception::FromParents, Forms::PLAIN, names)),
        "server" | "local" if !is_nowhere => Some(Line::Forwarded(names)),
        "address" | "server" | "local" => Some(Line::Subtree(Syntax::Dnsmasq, names)),
        _ => None,
    }
}

/// Parses `local-zone: "a.example." always_null` and `local-data: "a.example. A 0.0.0.0"`.
pub(super) fn unbound(text: &str) -> Option<Line<'_>> {
    let (setting, rest) = text.split_once(':')?;
    let mut words = rest.split(|character: char| character.is_whitespace() || "\"'".contains(character));
    let mut next = || words.find(|word| !word.is_empty());
    Some(match (setting, next()) {
        ("server", None) => Line::Comment,
        ("local-zone", Some(name)) if name.contains('/') => Line::Invalid,
        ("local-zone", Some(name)) => match next().unwrap_or_default() {
            policy if BLOCKING_ZONES.contains(&policy) => Line::Subtree(Syntax::Unbound, name),
            policy if TRANSPARENT_ZONES.contains(&policy) => {
                Line::Exception(Exception::FromParents, Forms::PLAIN, name)
            }
            _ => Line::OtherRecord,
        },
        ("local-data", Some(name)) => match type_and_data(std::iter::from_fn(next)) {
            Some(("A" | "AAAA", address)) => address_record(name, address),
            _ => Line::OtherRecord,
        },
        _ => return None,
    })
}

fn address_record<'a>(name: &'a str, address: &str) -> Line<'a> {
    match address.parse() {
        Ok(address) if is_sink(address) => Line::named(name),
        Ok(_) => Line::Redirected(name),
        Err(_) => Line::Invalid,
    }
}

/// The type of a record in capitals and the first word of its data, from the words after its name.
fn type_and_data<'a>(mut words: impl Iterator<Item = &'a str>) -> Option<(&'static str, &'a str)> {
    let word = words.find(|word| !is_ttl(word) && !word.eq_ignore_ascii_case("IN"))?;
    Some((RECORD_TYPES.into_iter().find(|known| known.eq_ignore_ascii_case(word))?, words.next()?))
}

fn is_ttl(word: &str) -> bool {
    word.starts_with(|first: char| first.is_ascii_digit())
        && word.bytes().all(|byte| byte.is_ascii_digit() || b"smhdw".contains(&byte.to_ascii_lowercase()))
}

/// Whether a word can be the owner of a record. A URL cannot.
fn is_owner(word: &str) -> bool {
    word == "@" || word.chars().all(|character| character.is_alphanumeric() || "*.-_\\".contains(character))
}

fn is_zone_name(word: &str) -> bool {
    is_owner(word) && is_key(KeyKind::Host, &format!("name.{word}"))
}

fn soa_fields(text: &str) -> impl Iterator<Item = &str> {
    text.split([' ', '\t', '(', ')']).filter(|word| !word.is_empty())
}

/// Whether a line can continue an SOA record that has this many fields so far. It has two names, and then numbers.
fn continues_soa(text: &str, fields: usize) -> bool {
    (fields..).zip(soa_fields(text)).all(|(index, word)| if index < 2 { is_owner(word) } else { is_ttl(word) })
}

/// What the earlier lines of a response policy zone say about the following ones.
#[derive(Default)]
pub(super) struct Zone {
    /// What is appended to relative names.
    origin: String,
    /// The zone's own name, which ends every complete name and is not part of its rule.
    apex: Option<String>,
    /// If an SOA record in parentheses continues, the number of its fields so far.
    open_fields: Option<usize>,
    /// The name of the latest rule.
    name: String,
}

impl Zone {
    /// Whether a line belongs to a zone, and to no other kind of list.
    pub(super) fn has_line(text: &str) -> bool {
        let is_record = type_and_data(text.split_whitespace().skip(1)).is_some_and(|(kind, data)| match kind {
            "A" | "AAAA" => data.parse::<IpAddr>().is_ok(),
            kind => matches!(kind, "CNAME" | "SOA"),
        });
        text.starts_with("$TTL")
            || text.starts_with("$ORIGIN")
            || is_record && text.split_whitespace().take(1).all(is_owner)
    }

    /// Parses the next line, which must not be trimmed. `None` if it is neither a record nor a directive.
    pub(super) fn parse(&mut self, text: &str) -> Option<Line<'_>> {
        let text = text.split(';').next().unwrap_or(text).trim_start_matches('\u{feff}');
        let mut words = text.split_whitespace();
        let first = words.clone().next()?;
        if let Some(fields) = self.open_fields.take().filter(|fields| continues_soa(text, *fields)) {
            self.open_fields = (!text.contains(')')).then(|| fields + soa_fields(text).count());
            return Some(Line::Comment);
        }
        let owner = match first {
            "$TTL" => return Some(Line::Comment),
            "$ORIGIN" => {
                let origin = words.nth(1).filter(|origin| *origin == "." || is_zone_name(origin))?;
                self.origin = Some(self.complete(origin)).filter(|origin| origin.len() <= MAX_NAME_BYTES)?;
                let is_outside = |apex: &String| !format!(".{}", self.origin).ends_with(&format!(".{apex}"));
                let leaves_zone = self.apex.as_ref().is_some_and(|apex| is_outside(apex) || !origin.ends_with('.'));
                return Some(if leaves_zone { Line::OtherZone } else { Line::Comment });
            }
            // A record without a name adds to the one before it.
            _ if text.starts_with([' ', '\t']) && type_and_data(words.clone()).is_some() => None,
            _ => Some(words.next().filter(|owner| is_owner(owner))?),
        };
        let (kind, data) = type_and_data(words)?;
        if kind == "SOA" && text.contains('(') && !text.contains(')') {
            self.open_fields =
                Some(soa_fields(text).skip_while(|word| !word.eq_ignore_ascii_case("SOA")).skip(1).count());
        }
        let name = Some(self.complete(owner.unwrap_or("@"))).filter(|name| name.len() <= 2 * MAX_NAME_BYTES)?;
        if kind == "SOA" && self.apex.replace(name.clone()).is_some_and(|earlier| earlier != name) {
            return Some(Line::OtherZone);
        }
        if owner.is_none() || matches!(kind, "SOA" | "NS" | "TXT") {
            return Some(Line::Comment);
        }
        let apex = format!(".{}", self.apex.as_ref().unwrap_or(&self.origin));
        name.strip_suffix(&apex).unwrap_or(&name).clone_into(&mut self.name);
        Some(Self::rule(&self.name, kind, data))
    }

    /// A name with the origin, in lower case and without a final dot.
    fn complete(&self, name: &str) -> String {
        match name.strip_suffix('.') {
            Some(absolute) => absolute.to_ascii_lowercase(),
            None if name == "@" => self.origin.clone(),
            None => format!("{name}.{}", self.origin).trim_end_matches('.').to_ascii_lowercase(),
        }
    }

    fn rule<'a>(name: &'a str, kind: &str, data: &str) -> Line<'a> {
        match (kind, data.to_ascii_lowercase().as_str(), name.strip_prefix("*.")) {
            _ if OTHER_TRIGGERS.contains(&name.rsplit('.').next().unwrap_or(name)) => Line::OtherRecord,
            ("A" | "AAAA", ..) => address_record(name, data),
            (_, "." | "*." | "rpz-drop.", _) => Line::named(name),
            (_, "rpz-passthru.", Some(parent)) => Line::Exception(Exception::FromParents, Forms::PLAIN, parent),
            (_, "rpz-passthru.", None) => Line::Exception(Exception::Name, Forms::PLAIN, name),
            // In old zones, a name that points to itself passes.
            (_, target, None) if target.strip_suffix('.') == Some(name) => {
                Line::Exception(Exception::Name, Forms::PLAIN, name)
            }
            (_, "rpz-tcp-only.", _) => Line::OtherRecord,
            _ => Line::Redirected(name),
        }
    }
}
