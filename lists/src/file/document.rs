//! Recognises what a server sends in place of a list.

use super::{error::FileError, finding::excerpt, line};

/// An error of a server is at most this many bytes long, unless it is a whole page.
const ERROR_BYTES: usize = 4_096;
/// What the errors of web servers and proxies say.
const ERROR_PHRASES: [&str; 13] = [
    "bad gateway",
    "bad request",
    "denied",
    "error",
    "forbidden",
    "limit exceeded",
    "moved permanently",
    "not found",
    "timed out",
    "timeout",
    "too many requests",
    "unauthorized",
    "unavailable",
];

/// Whether a text is an HTML page, as a failed download often is.
#[doc(hidden)]
pub fn is_html(text: &str) -> bool {
    let mut rest = line::trim(text);
    while let Some((_, end)) = [("<?xml", "?>"), ("<!--", "-->")].into_iter().find(|(start, _)| rest.starts_with(start))
    {
        rest = rest.split_once(end).map_or("", |(_, rest)| rest.trim_start());
    }
    let begins = |tag: &str| {
        rest.split_at_checked(tag.len())
            .is_some_and(|(start, rest)| start.eq_ignore_ascii_case(tag) && rest.starts_with(['>', ' ', '\r', '\n']))
    };
    let is_closed =
        || ["</html>", "</HTML>", "</head>", "</HEAD>", "</body>", "</BODY>"].iter().any(|tag| rest.contains(tag));
    // A list of words may begin with a tag, too.
    begins("<!doctype html") || ["<html", "<head", "<body"].into_iter().any(begins) && is_closed()
}

/// Refuses what a server sends in place of a list.
pub(super) fn refuse_documents(text: &str) -> Result<(), FileError> {
    let text = line::trim(text);
    let is_short = text.len() <= ERROR_BYTES;
    let is_element = is_short && text.starts_with('<') && text.ends_with('>') && text.contains("</");
    let is_followed =
        |mark, next: &[char]| text.strip_prefix(mark).is_some_and(|rest| rest.trim_start().starts_with(next));
    if is_html(text) {
        Err(FileError::Html)
    } else if is_element || ["<?xml", "<html>", "<html "].iter().any(|start| text.starts_with(start)) {
        Err(FileError::Xml)
    } else if is_followed('{', &['"', '}']) || is_followed('[', &['{']) {
        Err(FileError::JsonObjects)
    } else if is_short && is_error_message(text) {
        Err(FileError::ErrorMessage(excerpt(text)))
    } else {
        Ok(())
    }
}

/// Whether a text is one line, with a status of HTTP or the words of an error.
fn is_error_message(text: &str) -> bool {
    let words: Vec<_> = text.split(' ').map(|word| word.trim_matches(['.', ',', ':', '!']).to_lowercase()).collect();
    let words = format!(" {} ", words.join(" "));
    let is_status = text.parse::<u16>().is_ok_and(|status| (400..600).contains(&status));
    !text.contains(['\n', '\r', '#'])
        && (is_status || ERROR_PHRASES.iter().any(|phrase| words.contains(&format!(" {phrase} "))))
}
