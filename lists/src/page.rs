//! The normal form of a URL: its host, the segments of its path, and the parameters of its query.
//!
//! Only the host comes from a parser of URLs. Parsers differ in what they escape, and all clients must agree on the rest.

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, percent_encode};

use crate::host::{SLASHES, as_http_url, normal_host, split_after_authority, typed_host};

/// The most segments and parameters that are kept. It bounds a reader's work, and real feeds have hardly any longer URL.
pub(crate) const MAX_STEPS: usize = 32;

/// What is escaped again after decoding, besides all bytes beyond ASCII. No step may look like several.
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'%').add(b'#');
const ESCAPED_IN_SEGMENT: &AsciiSet = &ESCAPED.add(b'/').add(b'\\').add(b'?');
const ESCAPED_IN_PARAMETER: &AsciiSet = &ESCAPED.add(b'&');

/// The normal form of a name or URL, such as `a.example/b?c`. `host_of` is the parser of URLs.
pub(crate) fn normal_url(typed: &str, host_of: impl FnOnce(&str) -> Option<String>) -> Option<String> {
    // Browsers drop control characters at the end.
    let typed = typed.trim_end_matches(|character| character <= ' ');
    let host = normal_host(typed, host_of)?;
    let mut normal = if host.contains(':') { format!("[{host}]") } else { without_www(&host).to_owned() };

    let url = as_http_url(typed)?;
    // Chromium decodes two kinds of host that the standard refuses: an IPv6 address with escapes, and a percent sign of another width.
    let spelling = typed_host(&url);
    let has_other_percent_sign = String::from_utf8_lossy(&decode(spelling)).contains(['％', '﹪']);
    if has_other_percent_sign || host.contains(':') && spelling.contains('%') {
        return None;
    }
    let page = split_after_authority(&url).1.split('#').next().unwrap_or_default();
    let (path, query) = page.split_once('?').unwrap_or((page, ""));
    let segments = resolve(path);
    let parameters = query.split('&').map(respell_parameter).filter(|parameter| !parameter.is_empty());
    let first_separator = if segments.is_empty() { "/?" } else { "?" };
    let parameters =
        parameters.enumerate().map(|(index, parameter)| (if index == 0 { first_separator } else { "&" }, parameter));
    for (separator, step) in segments.into_iter().map(|segment| ("/", segment)).chain(parameters).take(MAX_STEPS) {
        normal.extend([separator, &step]);
    }
    Some(normal)
}

/// Removes `www.`, unless only a top-level domain would remain.
fn without_www(mut name: &str) -> &str {
    while let Some(rest) = name.strip_prefix("www.").filter(|rest| rest.contains('.')) {
        name = rest;
    }
    name
}

/// The segments of a path that are not empty. Dots are resolved first, as browsers do it: `/a//../b` is `/a/b`.
fn resolve(path: &str) -> Vec<String> {
    let mut segments = Vec::new();
    for segment in path.split(SLASHES).map(|segment| respell(segment, ESCAPED_IN_SEGMENT)) {
        match segment.as_str() {
            "." => {}
            ".." => _ = segments.pop(),
            _ => segments.push(segment),
        }
    }
    segments.retain(|segment| !segment.is_empty());
    segments
}

/// Feeds have many URLs that were copied from HTML, with `&amp;` for `&`.
fn respell_parameter(parameter: &str) -> String {
    respell(parameter, ESCAPED_IN_PARAMETER).trim_start_matches("amp;").to_owned()
}

/// Decodes a step once, and escapes it in one way.
fn respell(step: &str, escaped: &'static AsciiSet) -> String {
    percent_encode(&decode(step), escaped).collect()
}

fn decode(text: &str) -> Vec<u8> {
    percent_decode_str(text).collect()
}
