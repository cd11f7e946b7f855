//! Changes one value of a YAML document and leaves the rest of its text, with all comments, as it is.
//!
//! The parser that nodes use reports no positions, and the one that does (saphyr) refuses files that nodes accept. So
//! this module proposes edits from the look of the text, reads each one back with the nodes' parser, and takes the first
//! that changes exactly the value that was meant.

use std::ops::Range;

use serde_yaml::Value;

/// An item of a list.
pub(super) struct Item<'a> {
    pub(super) value: String,
    /// Follows the item if that has a line of its own.
    pub(super) comment: &'a str,
}

/// Adds items to the list under a top-level key. `None` if the document's form does not allow it.
pub(super) fn append(text: &str, key: &str, items: &[Item<'_>]) -> Option<String> {
    let source = Source(text);
    let quoted = |item: &Item<'_>| serde_json::Value::from(item.value.as_str()).to_string();
    let inline = items.iter().map(quoted).collect::<Vec<_>>().join(", ");
    let lines = |indent: usize| {
        let line = |item| format!("{}{:indent$}- {}  # {}", source.line_ending(), "", quoted(item), item.comment);
        items.iter().map(line).collect::<String>()
    };
    let mut edits = Vec::new();
    for colon in source.after_key(key) {
        let start = source.next_token(colon);
        if text[start..].starts_with('-') {
            edits.push(source.insert(source.end_of_block_list(start), &lines(source.indent(start))));
        }
        let lines = lines(source.indent(colon) + 2);
        edits.push(source.insert(source.end_of_line(colon), &lines));
        for close in source.after_each(colon, "]") {
            // Lines of their own leave room for comments, so an empty `[]` gives way to them.
            if text[colon..close].chars().all(|c| c.is_whitespace() || "[]".contains(c)) {
                edits.push(Source(&source.insert(source.end_of_line(close), &lines)).replace(colon..close, ""));
            }
            for at in [text[..close - 1].trim_end().len(), close - 1] {
                let separators = if text[..at].ends_with(',') { [" ", ", "] } else { [", ", ""] };
                edits.extend(separators.map(|separator| source.insert(at, &format!("{separator}{inline}"))));
            }
        }
    }
    first_that_means(text, edits, |document| {
        let mut list = document[key].as_sequence().cloned().unwrap_or_default();
        list.extend(items.iter().map(|item| Value::from(item.value.as_str())));
        document[key] = list.into();
    })
}

/// Sets `key` in the mapping under the top-level key `section` to a JSON value. Both are added if they are missing.
/// `None` if the document's form does not allow it.
pub(super) fn set(text: &str, section: &str, key: &str, json: &str) -> Option<String> {
    let (source, whole) = (Source(text), format!("{{\"{key}\": {json}}}"));
    let document: Value = serde_yaml::from_str(text).ok()?;
    let value: Value = serde_yaml::from_str(json).ok()?;
    let change = |document: &mut Value| document[section][key] = value;
    let Some(mapping) = document.get(section) else {
        let first = document.as_mapping()?.keys().next()?.as_str()?;
        return first_that_means(text, source.additions(first, section, &whole), change);
    };
    match mapping.as_mapping().and_then(|mapping| mapping.keys().next()) {
        None => first_that_means(text, source.replacements(section, &whole), change),
        Some(_) if mapping.get(key).is_some() => first_that_means(text, source.replacements(key, json), change),
        Some(first) => first_that_means(text, source.additions(first.as_str()?, key, json), change),
    }
}

/// The first edit that means the same as the original with this change.
fn first_that_means(
    original: &str,
    edits: impl IntoIterator<Item = String>,
    change: impl FnOnce(&mut Value),
) -> Option<String> {
    let mut expected: Value = serde_yaml::from_str(original).ok()?;
    change(&mut expected);
    edits.into_iter().find(|edit| serde_yaml::from_str::<Value>(edit).is_ok_and(|meant| meant == expected))
}

/// The text of a document. Positions are offsets in bytes.
#[derive(Clone, Copy)]
struct Source<'a>(&'a str);

const LINE_ENDS: [char; 2] = ['\r', '\n'];

/// How far the end of a value is searched for. A set of keys has a few dozen words and blanks for each key.
const MAX_WORDS: usize = 4_096;

impl Source<'_> {
    fn line_ending(self) -> &'static str {
        ["\r\n", "\n", "\r"].into_iter().find(|ending| self.0.contains(ending)).unwrap_or("\n")
    }

    fn end_of_line(self, from: usize) -> usize {
        self.0[from..].find(LINE_ENDS).map_or(self.0.len(), |length| from + length)
    }

    /// The part of a line that comes before a position.
    fn line_before(&self, at: usize) -> &str {
        self.0[..at].rsplit(LINE_ENDS).next().unwrap_or_default()
    }

    fn indent(self, at: usize) -> usize {
        self.line_before(at).chars().take_while(|c| *c == ' ').count()
    }

    /// The positions after each of these characters.
    fn after_each(self, from: usize, characters: &str) -> Vec<usize> {
        self.0[from..].match_indices(|c| characters.contains(c)).map(|(at, _)| from + at + 1).collect()
    }

    /// The positions after each colon that follows this word outside a comment.
    fn after_key(self, key: &str) -> Vec<usize> {
        let words = self.0.match_indices(key).filter(|(at, _)| !self.line_before(*at).trim_start().starts_with('#'));
        let rests = words.map(|(at, _)| self.0[at + key.len()..].trim_start_matches(['"', '\'']).trim_start());
        rests.filter_map(|rest| Some(self.0.len() - rest.strip_prefix(':')?.len())).collect()
    }

    /// The next position that is not blank, a comment, an anchor or a tag.
    fn next_token(self, mut at: usize) -> usize {
        loop {
            let rest = self.0[at..].trim_start();
            at = self.0.len() - rest.len();
            match rest.chars().next() {
                Some('#') => at = self.end_of_line(at),
                Some('&' | '!') => at += rest.find(char::is_whitespace).unwrap_or(rest.len()),
                _ => return at,
            }
        }
    }

    /// The end of the last line of the list whose first dash is at this position.
    fn end_of_block_list(self, dash: usize) -> usize {
        let mut end = self.end_of_line(dash);
        loop {
            let next = self.next_token(end);
            let is_item = self.indent(next) == self.indent(dash) && self.0[next..].starts_with('-');
            if next == self.0.len() || !(is_item || self.indent(next) > self.indent(dash)) {
                return end;
            }
            end = self.end_of_line(next);
        }
    }

    fn replace(self, range: Range<usize>, text: &str) -> String {
        [&self.0[..range.start], text, &self.0[range.end..]].concat()
    }

    fn insert(self, at: usize, text: &str) -> String {
        self.replace(at..at, text)
    }

    /// Where the value of a key may be, shortest first.
    fn possible_values(self, key: &str) -> impl Iterator<Item = Range<usize>> {
        self.after_key(key).into_iter().flat_map(move |colon| {
            let ends = self.0[colon..].match_indices([' ', ',', '}', '\r', '\n']).map(move |(at, _)| colon + at);
            ends.chain([self.0.len()]).take(MAX_WORDS).map(move |end| colon..end)
        })
    }

    /// Proposals for giving a key another value.
    fn replacements(self, key: &str, json: &str) -> impl Iterator<Item = String> {
        self.possible_values(key).map(move |value| self.replace(value, &format!(" {json}")))
    }

    /// Proposals for adding a pair after that of its `sibling`.
    fn additions(self, sibling: &str, key: &str, json: &str) -> impl Iterator<Item = String> {
        self.possible_values(sibling).flat_map(move |Range { start, end }| {
            let line = format!("{}{}{key}: {json}", self.line_ending(), " ".repeat(self.indent(start)));
            let as_line = (end == self.end_of_line(end)).then(|| self.insert(end, &line));
            as_line.into_iter().chain([self.insert(end, &format!(", \"{key}\": {json}"))])
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks an edit with each line ending, and after comments whose characters take several bytes.
    fn check(before: &str, after: &str, edit: impl Fn(&str) -> Option<String>) {
        for ending in ["\n", "\r\n", "\r"] {
            for start in ["# a\n", "# Größe 😀 revoked: []\n---\n"] {
                let [before, after] = [before, after].map(|text| format!("{start}{text}").replace('\n', ending));
                assert_eq!(edit(&before), Some(after), "{before}");
            }
        }
    }

    #[test]
    fn an_item_is_added_to_a_list_of_any_form() {
        for (before, after) in [
            ("revoked: []\n", "revoked:\n  - \"x\"  # why\n"),
            ("revoked: [ ]  # none\nb: 1", "revoked:  # none\n  - \"x\"  # why\nb: 1"),
            ("revoked:\n  []", "revoked:\n  - \"x\"  # why"),
            ("revoked:\n# - a\nb: 1\n", "revoked:\n  - \"x\"  # why\n# - a\nb: 1\n"),
            ("revoked: # none", "revoked: # none\n  - \"x\"  # why"),
            ("  b: 1\n  'revoked' : []\n", "  b: 1\n  'revoked' :\n    - \"x\"  # why\n"),
            ("revoked: [\n  # none\n]\n", "revoked: [\n  # none\n\"x\"]\n"),
            ("revoked: [a, 'b' ] # c\n", "revoked: [a, 'b', \"x\" ] # c\n"),
            ("revoked: ['b' # it's ]\n ]\n", "revoked: ['b' # it's ]\n , \"x\"]\n"),
            ("revoked: [\n\ta,\nb\n]#c\n", "revoked: [\n\ta,\nb, \"x\"\n]#c\n"),
            ("revoked: [\n  a, # é\n  b,\n]\n", "revoked: [\n  a, # é\n  b, \"x\"\n]\n"),
            ("revoked:\n- a # é\n\n# c\nb: 1\n", "revoked:\n- a # é\n- \"x\"  # why\n\n# c\nb: 1\n"),
            ("revoked:\n    -   'a'\n    -\n      b", "revoked:\n    -   'a'\n    -\n      b\n    - \"x\"  # why"),
            ("revoked: &all\n  - a\n...\n", "revoked: &all\n  - a\n  - \"x\"  # why\n...\n"),
            ("revoked:\n  - >-\n    a\nb: 1\n", "revoked:\n  - >-\n    a\n  - \"x\"  # why\nb: 1\n"),
            ("{\"b\": \"é\", \"revoked\": []}", "{\"b\": \"é\", \"revoked\": [\"x\"]}"),
            ("{\n \"revoked\": [\n  \"a\"\n ]\n}\n", "{\n \"revoked\": [\n  \"a\", \"x\"\n ]\n}\n"),
        ] {
            check(before, after, |text| append(text, "revoked", &[Item { value: "x".to_owned(), comment: "why" }]));
        }
    }

    #[test]
    fn a_value_is_set_in_a_mapping_of_any_form() {
        for (before, after) in [
            ("a: 1 # c\nz: []\n", "a: 1 # c\nkeys: {\"own\": [7]}\nz: []\n"),
            ("keys: # c\nz: []\n", "keys: {\"own\": [7]} # c\nz: []\n"),
            ("keys: {}\n", "keys: {\"own\": [7]}\n"),
            ("keys:\n  # c\n  own: {\"k\": [{}]} # d\n", "keys:\n  # c\n  own: [7] # d\n"),
            ("keys:\n  own:\n    k:\n    - a: 1\n\n# c\nz: []\n", "keys:\n  own: [7]\n\n# c\nz: []\n"),
            ("keys:\n   other:\n     k: []\n# c\nz: 1", "keys:\n   other:\n     k: []\n   own: [7]\n# c\nz: 1"),
            ("keys: {other: {}}", "keys: {other: {}, \"own\": [7]}"),
            ("{\"a\": \"b\"}", "{\"a\": \"b\", \"keys\": {\"own\": [7]}}"),
        ] {
            check(before, after, |text| set(text, "keys", "own", "[7]"));
        }
    }

    #[test]
    fn an_edit_that_would_change_another_value_is_refused() {
        let items = [Item { value: "x".to_owned(), comment: "why" }];
        assert_eq!(append("revoked: &shared [a]\ngrants: *shared\n", "revoked", &items), None);
    }
}
