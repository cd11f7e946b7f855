//! Splits a row of a table into its fields.

use silhouette_text::{first_line, split_before};

/// As a separator, this stands for any run of spaces and tabs. Such tables have quotes only around URLs, as in logs.
pub(super) const BLANKS: u8 = b' ';

/// A row with more fields of several lines has stray quotes. Without a bound, each bad line could be searched to the end of the file.
const MAX_LONG_FIELDS: usize = 16;

/// The fields of a row, with the line in which it begins.
#[derive(Debug, Clone, Default)]
pub(super) struct Row {
    pub(super) line: usize,
    pub(super) fields: Vec<String>,
    /// How many line breaks its quoted fields have.
    pub(super) line_breaks: usize,
    /// Whether a quote is closed in a later line, and in the middle of a field. Then that quote belongs to another row.
    has_stray_quote: bool,
}

impl Row {
    pub(super) fn new<'f>(line: usize, fields: impl Iterator<Item = &'f str>) -> Self {
        Self { line, fields: fields.map(str::to_owned).collect(), ..Self::default() }
    }

    /// Like [`Row::read`], but also `None` if a quote is closed only by that of a later row.
    pub(super) fn read_sound(&mut self, text: &str, separator: u8) -> Option<usize> {
        self.read(text, separator).filter(|_| !self.has_stray_quote)
    }

    /// Replaces the fields with those at the beginning of a text, in the memory that they already have. Returns the
    /// length of the row with its line end, or `None` if a quote is never closed.
    fn read(&mut self, text: &str, separator: u8) -> Option<usize> {
        let (mut rest, mut width, mut long_fields) = (text, 0, 0);
        (self.line_breaks, self.has_stray_quote) = (0, false);
        if separator == BLANKS {
            let (line, length) = first_line(text);
            for word in line.split_whitespace() {
                let url =
                    word.strip_prefix('"').and_then(|word| word.strip_suffix('"')).filter(|url| url.contains("://"));
                self.next_field(&mut width).push_str(url.unwrap_or(word));
            }
            self.fields.truncate(width);
            return Some(length);
        }
        loop {
            let (field, start) = (self.next_field(&mut width), rest);
            rest = read_quoted(rest, field)?;
            let quoted = &start[..start.len() - rest.len()];
            let (plain, end) = split_before(rest, [separator, b'\r', b'\n']);
            field.push_str(plain);
            if !quoted.is_empty() {
                let line_breaks = silhouette_text::lines(quoted).count() - 1;
                self.line_breaks += line_breaks;
                self.has_stray_quote |= line_breaks > 0 && !plain.trim().is_empty();
                long_fields += usize::from(line_breaks > 0);
                if long_fields > MAX_LONG_FIELDS {
                    return None;
                }
            }
            match end.strip_prefix(char::from(separator)) {
                // Some feeds, such as those of abuse.ch, put a blank between quoted fields.
                Some(next) if !quoted.is_empty() && next.starts_with(" \"") => rest = &next[1..],
                Some(next) => rest = next,
                None => {
                    self.fields.truncate(width);
                    return Some(text.len() - end.len() + first_line(end).1);
                }
            }
        }
    }

    /// Empties and counts the field after the first `width`.
    fn next_field(&mut self, width: &mut usize) -> &mut String {
        if *width == self.fields.len() {
            self.fields.push(String::new());
        }
        let field = &mut self.fields[*width];
        field.clear();
        *width += 1;
        field
    }

    pub(super) fn is_blank(&self) -> bool {
        self.fields.iter().all(|field| field.trim_start().is_empty())
    }

    /// The number of fields that are not blank.
    pub(super) fn filled(&self) -> usize {
        self.fields.iter().filter(|field| !field.trim().is_empty()).count()
    }

    /// Two fields with a mark between them, as a range of addresses is written.
    pub(super) fn joined(&self, first: usize, mark: char, second: usize) -> Option<String> {
        Some(format!("{}{mark}{}", self.fields.get(first)?.trim(), self.fields.get(second)?.trim()))
    }

    /// The only field with this title.
    pub(super) fn position(&self, title: &str) -> Option<usize> {
        let plain = |title: &str| title.trim().trim_start_matches('#').to_lowercase();
        let mut found = (0..self.fields.len()).filter(|&index| plain(&self.fields[index]) == plain(title));
        found.next().filter(|_| found.next().is_none())
    }
}

/// The rows of a text that begins in this line, up to any whose quote is never closed.
pub(super) fn rows(mut text: &str, mut line: usize, separator: u8) -> impl Iterator<Item = Row> {
    std::iter::from_fn(move || {
        let mut row = Row { line, ..Row::default() };
        let length = row.read(text, separator).filter(|&length| length > 0)?;
        (text, line) = (&text[length..], line + row.line_breaks + 1);
        Some(row)
    })
}

/// Like [`rows`], but skips lines with stray quotes, and cuts rows to `max_bytes`.
pub(super) fn sound_rows(
    mut text: &str,
    mut line: usize,
    separator: u8,
    max_bytes: usize,
) -> impl Iterator<Item = Row> {
    std::iter::from_fn(move || {
        while let (_, line_length @ 1..) = first_line(text) {
            let mut row = Row { line, ..Row::default() };
            if let Some(length) = row.read_sound(&text[..text.floor_char_boundary(max_bytes)], separator) {
                (text, line) = (&text[length.max(line_length)..], line + row.line_breaks + 1);
                return Some(row);
            }
            (text, line) = (&text[line_length..], line + 1);
        }
        None
    })
}

/// If a text begins with a quote, appends what is quoted to `field`. Returns the rest, or `None` if the quote is open.
fn read_quoted<'a>(text: &'a str, field: &mut String) -> Option<&'a str> {
    let Some(mut rest) = text.strip_prefix('"') else { return Some(text) };
    loop {
        let (inside, after) = rest.split_once('"')?;
        field.push_str(inside);
        // Two quotes stand for one.
        let Some(more) = after.strip_prefix('"') else { return Some(after) };
        field.push('"');
        rest = more;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;

    proptest! {
        #![proptest_config(config(2_000))]

        #[test]
        fn rows_and_their_lines_are_those_that_the_csv_library_finds(text in "[a\u{e9},\"\r\n]{0,24}") {
            let ours: Vec<_> = rows(&text, 1, b',').filter(|row| row.fields != [""]).map(|row| (row.line, row.fields)).collect();
            // The library closes an open quote by itself. Such a quote swallows the row that is appended here.
            let records = silhouette_text::records(&text, "\nend", b',');
            let mut theirs: Vec<_> = records.map(|(line, row)| (line, row.iter().map(str::to_owned).collect::<Vec<_>>())).collect();
            theirs.pop();
            theirs.retain(|(_, fields)| *fields != [""]);
            prop_assert_eq!(ours, theirs);
        }
    }
}
