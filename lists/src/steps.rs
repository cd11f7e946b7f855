//! Domains, URLs and addresses as paths in a tree. An entry is a node, and covers every key whose path leads through it.
//!
//! | kind | path | nodes, from the root |
//! |---|---|---|
//! | domain | `a.example/` | `example`, `a.example`, `a.example/` |
//! | URL | `a.example/b?c` | `example`, `a.example`, `a.example/`, `a.example/b`, `a.example/b?c` |
//! | address | `41100…` | `4`, `41`, `411`, `4110`, …: the family, and then one character per bit |
//!
//! A host with a slash is its *site*: the host without the names below it. A site is never an entry, but may be a hole.

use std::borrow::Cow;

use crate::{KeyKind, address, host::is_address};

/// Addresses are first grouped by this many bits. With fewer, a million ranges would have more crowded nodes than a manifest holds.
const FIRST_GROUP_BITS: usize = 16;

/// Each further group of addresses has this many more bits. Single bits need too many crowded nodes, and whole bytes too many copies.
pub(crate) const GROUP_BITS: usize = 4;

/// The path of a key in normal form.
pub(crate) fn path_of(kind: KeyKind, key: &[u8]) -> Cow<'_, [u8]> {
    match kind {
        KeyKind::Ip => address::path_of(key).into(),
        KeyKind::Host | KeyKind::Domain | KeyKind::Url if !key.contains(&b'/') => [key, b"/"].concat().into(),
        _ => key.into(),
    }
}

/// The nodes from the root to a path or another node, which is the last of them.
pub(crate) fn nodes(kind: KeyKind, path: &[u8]) -> Vec<&[u8]> {
    match kind {
        KeyKind::Text | KeyKind::Hex => vec![path],
        KeyKind::Ip => (1..=path.len()).map(|end| &path[..end]).collect(),
        KeyKind::Host | KeyKind::Domain | KeyKind::Url => {
            let (host, page) = path.split_at(position(path, b'/'));
            let query = position(path, b'?');
            let is_boundary = |end: &usize| match path.get(*end) {
                Some(b'/') => *end < query,
                Some(b'&') => *end > query,
                next => next.is_none() || *end == query,
            };
            let site = (!page.is_empty()).then_some(host.len() + 1);
            let ends = site.into_iter().chain((host.len() + 2..=path.len()).filter(is_boundary));
            suffixes(host).chain(ends.map(|end| &path[..end])).collect()
        }
    }
}

/// Those of the [`nodes`] that can be a group.
pub(crate) fn branches(kind: KeyKind, path: &[u8]) -> Vec<&[u8]> {
    let mut nodes = nodes(kind, path);
    nodes.retain(|node| if kind == KeyKind::Ip { bits_to_branch(node) == 0 } else { !is_site(kind, node) });
    nodes
}

/// How many more bits a prefix of addresses needs to be a branch.
pub(crate) fn bits_to_branch(prefix: &[u8]) -> usize {
    let bits = prefix.len() - 1;
    bits.next_multiple_of(GROUP_BITS).max(FIRST_GROUP_BITS) - bits
}

/// Whether a node stands for a host without the names below it.
pub(crate) fn is_site(kind: KeyKind, node: &[u8]) -> bool {
    kind.has_hosts() && position(node, b'/') + 1 == node.len()
}

/// A node as people write it.
pub(crate) fn name_of(kind: KeyKind, node: &[u8]) -> Vec<u8> {
    if kind == KeyKind::Ip { address::name_of(node).into_bytes() } else { node.to_vec() }
}

/// The suffixes of a host, from the shortest to the host itself. An IP address has only itself.
fn suffixes(host: &[u8]) -> impl Iterator<Item = &[u8]> {
    let searched = if is_address(host) { 0 } else { host.len() };
    (0..searched).rev().filter(|dot| host[*dot] == b'.').map(|dot| &host[dot + 1..]).chain([host])
}

/// Where a byte first occurs, or else the length.
fn position(bytes: &[u8], wanted: u8) -> usize {
    bytes.iter().position(|byte| *byte == wanted).unwrap_or(bytes.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_branches_at_its_labels_segments_and_parameters() {
        for (url, expected) in [
            ("a.test", "test a.test a.test/"),
            ("a.test/?x", "test a.test a.test/ a.test/?x"),
            ("192.0.2.1/b&c/d", "192.0.2.1 192.0.2.1/ 192.0.2.1/b&c 192.0.2.1/b&c/d"),
            ("a.test/b?u=/c?d&e/", "test a.test a.test/ a.test/b a.test/b?u=/c?d a.test/b?u=/c?d&e/"),
        ] {
            let path = path_of(KeyKind::Url, url.as_bytes());
            assert_eq!(String::from_utf8(nodes(KeyKind::Url, &path).join(&b' ')).unwrap(), expected);
        }
    }
}
