//! Reads the keys that `series check` and `series get` look up.

use silhouette_client::lists::{FileError, KeyFile, KeyKind, read_keys};
use silhouette_text::DecodeError;

use super::{
    error::InputError,
    format::Format,
    jsonl,
    odd_keys::key_oddity,
    parsing::{InputFile, KeysToFind},
    problem::{Place, Problem},
};
use crate::value_type::ValueType;

impl InputFile<'_> {
    /// Finds the keys to look up in a list with this kind of keys. Without a kind, the file is one of keys and values.
    pub(crate) fn keys_for_series(self, content: &[u8], kind: Option<KeyKind>) -> Result<KeysToFind, InputError> {
        if self.takes_bytes() || kind.is_none() && self.columns.is_none() {
            return self.keys(content, ValueType::Text);
        }
        let (format, kind) = (self.format(), kind.unwrap_or(KeyKind::Text));
        let file = read_keys(content, kind, self.table_layout());
        let is_json =
            format == Some(Format::Jsonl) || matches!(file, Err(FileError::JsonColumn | FileError::JsonObjects));
        let mut found = match file {
            _ if is_json && self.columns.is_none() => self.json_keys(content)?,
            // The publisher's message shows how to extract a field, but a reader must choose the field.
            Err(FileError::JsonObjects) => return Err(self.source.malformed(Place::line(1).with(Problem::JsonKeys))),
            file => self.keys_of_table(file.map_err(|cause| self.refusal(cause))?),
        };
        if found.keys.is_empty() && !found.bad_lines.is_empty() {
            return Err(found.bad_lines.swap_remove(0).1);
        }
        // The other kinds are normalised, so spaces and the form of accents do not matter.
        if kind == KeyKind::Text && format != Some(Format::Lines) {
            let odd = found.keys.numbered_keys().filter_map(|(line, key)| Some((line, key_oddity(key)?)));
            let error = |line, what| self.source.malformed(Place::line(line).with(Problem::OddKey(what)));
            found.doubtful_lines.extend(odd.map(|(line, what)| (line, error(line, what))));
        }
        Ok(found)
    }

    fn keys_of_table(self, file: KeyFile) -> KeysToFind {
        let errors = |rows: Vec<_>| rows.into_iter().map(|(line, cause)| (line, self.refusal(cause))).collect();
        let (bad_lines, doubtful_lines) = (errors(file.bad_rows), errors(file.doubtful_rows));
        let mut found = KeysToFind { bad_lines, doubtful_lines, ..KeysToFind::default() };
        for (line, key) in file.keys {
            found.keys.push(line, key.as_bytes(), b"");
        }
        found
    }

    fn json_keys(self, content: &[u8]) -> Result<KeysToFind, InputError> {
        let (text, is_damaged) = match self.source.text(content) {
            Err(InputError::NotText { cause: DecodeError::NotUtf8 { .. } | DecodeError::ZeroByte { .. }, .. }) => {
                (String::from_utf8_lossy(content), true)
            }
            text => (text?, false),
        };
        let mut found = KeysToFind::default();
        for (line, key) in jsonl::keys_or_problems(&text).map_err(|problem| self.source.malformed(problem.of_keys()))? {
            match key {
                Ok(key) if is_damaged && String::from_utf8_lossy(&key).contains(char::REPLACEMENT_CHARACTER) => {
                    found.bad_lines.push((line, self.refusal(DecodeError::NotUtf8 { line }.into())));
                }
                Ok(key) => found.keys.push(line, &key, b""),
                Err(problem) => found.bad_lines.push((line, self.source.malformed(problem.of_keys()))),
            }
        }
        Ok(found)
    }

    fn refusal(self, cause: FileError) -> InputError {
        InputError::Table { source_name: self.source.to_string(), cause }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::{Layout, Source};

    fn read(name: &str, content: &[u8], column: Option<&str>) -> Result<KeysToFind, InputError> {
        let (source, columns) = (Source::File(name.into()), column.map(|column| column.parse().unwrap()));
        let file =
            InputFile { source: &source, layout: Layout::default(), columns: columns.as_ref(), is_for_round: false };
        file.keys_for_series(content, Some(KeyKind::Url))
    }

    #[test]
    fn the_lines_around_a_bad_one_keep_their_keys_and_numbers() {
        for (name, content, column) in [
            ("a.txt", &b"a.example\nb.example\td.example\nc.example\n"[..], None),
            ("a.txt", b"a.example\r\nb\xfccher.example\r\nc.example", None),
            ("a.csv", b"1,a.example\n2,\"b.example\n3,c.example\n", Some("2")),
            ("a.csv", b"1,a.example\n2,\n3,c.example\n", Some("2")),
            ("a.jsonl", b"{\"key\": \"a.example\"}\n{\"key\": b}\n{\"key\": \"c.example\"}\n", None),
            ("a.jsonl", b"\"a.example\"\n\"b\xfccher.example\"\n\"c.example\"\n", None),
            ("a.txt", b"[\"a.example\",\nnull,\n\"c.example\"]", None),
        ] {
            let found = read(name, content, column).unwrap();
            let lines: Vec<_> = found.keys.numbered_keys().map(|(line, _)| line).collect();
            let bad_lines: Vec<_> = found.bad_lines.iter().map(|(line, _)| *line).collect();
            assert_eq!((lines, bad_lines), (vec![1, 3], vec![2]), "{}", content.escape_ascii());
        }
    }

    #[test]
    fn a_key_that_may_have_lost_a_part_or_gained_quotes_is_doubted() {
        for (content, column, kind) in [
            (
                "time url\n1 http://a.example/my file\n2 http://a.example/b\n3 http://a.example/c\n",
                Some("url"),
                KeyKind::Url,
            ),
            ("email\n\"ann@a.example\"\nbo@a.example\n", None, KeyKind::Text),
            ("\"email\"\n\"1\" \"ann@a.example\"\n", Some("email"), KeyKind::Text),
        ] {
            let (source, columns) = (Source::File("a.txt".into()), column.map(|column| column.parse().unwrap()));
            let file = InputFile {
                source: &source,
                layout: Layout::default(),
                columns: columns.as_ref(),
                is_for_round: false,
            };
            let doubted = file.keys_for_series(content.as_bytes(), Some(kind)).unwrap().doubtful_lines;
            assert!(matches!(doubted[..], [(2, _)]), "{content}: {doubted:?}");
        }
    }

    #[test]
    fn a_file_with_only_bad_lines_is_refused_by_its_first() {
        let error = read("a.txt", b"GET a.example 200\nGET b.example 404\n", None).unwrap_err().to_string();
        assert!(error.starts_with("a.txt: line 1: this is not one whole key"), "{error}");
    }

    #[test]
    fn json_with_other_fields_is_refused_without_recommending_one() {
        let visit = r#"{"favicon_url": "https://a.example/icon", "url": "https://a.example/"}"#;
        for (name, content, column) in [
            ("a.json", format!("{{\"visits\": [{visit}, {visit}]}}"), None),
            ("a.log", [visit; 200].join("\n"), None),
            ("a.log", [visit; 2].join("\n"), Some("url")),
        ] {
            let error = read(name, content.as_bytes(), column).unwrap_err().to_string();
            assert!(error.contains("write the keys to a file") && !error.contains("url"), "{error}");
        }
    }
}
