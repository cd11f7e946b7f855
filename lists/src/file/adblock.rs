//! The rules of Adblock Plus and its relatives that block or free a whole domain or page.

use super::line::{Line, Syntax, is_bare_name, trim};
use crate::rules::{Exception, Forms};

/// Parses a rule that begins with `|` or `@@`. Only a list of URLs `has_pages`.
pub(super) fn parse(text: &str, has_pages: bool) -> Line<'_> {
    let rule = text.strip_prefix("@@");
    let (is_exception, rule) = (rule.is_some(), rule.unwrap_or(text));
    let (pattern, options) = rule.split_once('$').unwrap_or((rule, ""));
    let has = |wanted: &str| options.split(',').any(|option| option == wanted);
    let blocks_pages = [has("all"), has("document") || has("doc")];
    // With these options, a rule still applies to every visit.
    let is_unconditional = options.split(',').all(|option| match option {
        "" | "important" | "badfilter" | "all" | "document" | "doc" => true,
        "popup" => blocks_pages.contains(&true),
        _ => false,
    });
    let forms = Forms::adblock(has("important"), [blocks_pages[0], blocks_pages[1], has("popup")]);
    let Some(pattern) = pattern.strip_prefix('|').filter(|_| is_unconditional) else { return Line::OtherRule };

    let Some(pattern) = pattern.strip_prefix('|') else {
        let name = ["^", "^|", "|"].iter().find_map(|end| pattern.strip_suffix(end)).filter(|name| is_bare_name(name));
        return match name {
            Some(name) if is_exception && !has("badfilter") => Line::Exception(Exception::Name, forms, name),
            Some(name) if !has("badfilter") => Line::ExactName(forms, name),
            _ => Line::OtherRule,
        };
    };
    let key = ["^", "^|", "^*", "/", "/*"].iter().find_map(|end| pattern.strip_suffix(end)).unwrap_or(pattern);
    let name = key.strip_prefix("*.").unwrap_or(key);
    let key = if is_bare_name(name) { Some(name) } else { Some(key).filter(|key| has_pages && is_page(key)) };
    match (key, is_exception, has("badfilter")) {
        (None, ..) => Line::OtherRule,
        (Some(key), false, false) => Line::Subtree(Syntax::Adblock(forms), key),
        (Some(key), true, false) => Line::Exception(Exception::Subtree, forms, key),
        (Some(key), false, true) => Line::Exception(Exception::CancelEntry, forms, key),
        (Some(key), true, true) => Line::Exception(Exception::CancelExemption, forms, key),
    }
}

/// Whether a line is a rule that a list of URLs would read as an entry.
pub(super) fn blocks_page(text: &str) -> bool {
    matches!(parse(trim(text), true), Line::Subtree(..))
}

/// Whether a pattern is a name with a path, and has no wildcard or anchor. One that ends within a parameter is meant as a prefix.
fn is_page(pattern: &str) -> bool {
    let has_path = pattern.split_once('/').is_some_and(|(host, path)| {
        is_bare_name(host.split(':').next().unwrap_or(host)) && path.contains(char::is_alphanumeric)
    });
    has_path && !pattern.contains(['*', '^', '|', ' ']) && !pattern.ends_with(['=', '?', '&'])
}

/// Whether a line could be nothing but an Adblock rule.
pub(super) fn is_rule(text: &str) -> bool {
    (text.starts_with("||") || text.starts_with("@@") || is_cosmetic(text)) && text.contains('.')
}

pub(super) fn is_header(text: &str) -> bool {
    let begins = |name: &&str| text.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
    text.ends_with(']') && ["[adblock", "[ublock", "[adguard"].iter().any(begins)
}

/// Whether a rule changes pages instead of blocking them: it has `##`, `#@#`, `#?#` or the like after its sites.
pub(super) fn is_cosmetic(text: &str) -> bool {
    text.split_once('#').is_some_and(|(sites, rest)| {
        rest.trim_start_matches(['@', '?', '$', '%']).starts_with('#') && !sites.contains(['/', ' ', '\t'])
    })
}
