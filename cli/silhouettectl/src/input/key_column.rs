//! Reads the keys that `series check` and `series get` look up. For a hashed list, tables are read as `series publish` reads them.

use silhouette_client::lists::{Columns, FileError, KeyFile, KeyKind, KeyLayout, read_keys, wrong_column_warning};
use silhouette_text::{DecodeError, decode};

use super::{
    error::InputError,
    format::{Format, Layout},
    jsonl,
    parsing::KeysToFind,
    problem::{Place, Problem, key_warnings},
    source::Source,
};
use crate::value_type::ValueType;

impl Source {
    /// Finds the keys to look up in a series, in a column if one is selected. `kind` is `None` if the list is not hashed.
    pub(crate) fn keys_for_series(
        &self,
        content: &[u8],
        layout: Layout,
        column: Option<&Columns>,
        value_type: ValueType,
        kind: Option<KeyKind>,
    ) -> Result<KeysToFind, InputError> {
        let (format, has_titles) = (layout.format.or_else(|| self.format()), layout.header);
        let key_layout = match (column, format) {
            (Some(column), _) => KeyLayout::Column(column),
            _ if kind.is_none() || layout.takes_any_bytes() => {
                return self.keys_of_pairs(content, layout, value_type, kind);
            }
            (None, Some(Format::Csv)) => KeyLayout::Csv { has_titles },
            (None, _) => KeyLayout::Lines { has_titles },
        };
        let kind = kind.unwrap_or(KeyKind::Text);
        let mut found = match (read_keys(content, kind, key_layout), column) {
            // A browser's history or a log in JSON has no field `key`, but the table's refusal says how to extract its keys.
            (
                Err(advice @ (FileError::JsonField(_) | FileError::JsonFields { .. } | FileError::JsonUrlParts { .. })),
                None,
            ) => self.json_keys(content).ok().filter(KeysToFind::has_keys).ok_or_else(|| self.refusal(advice))?,
            (Err(FileError::JsonColumn | FileError::JsonObjects), None) => self.json_keys(content)?,
            (_, None) if format == Some(Format::Jsonl) => self.json_keys(content)?,
            (file, _) => self.keys_of_table(file.map_err(|cause| self.refusal(cause))?, column),
        };
        if !found.has_keys() && !found.bad_lines.is_empty() && found.wrong_column.is_none() {
            return Err(found.bad_lines.swap_remove(0).1);
        }
        // The other kinds are normalised, so spaces and the form of accents do not matter.
        if kind == KeyKind::Text {
            let keys = found.lines.iter().copied().zip(found.keys.iter().map(Vec::as_slice));
            found.warnings.extend(self.sentences(key_warnings(keys).collect()));
        }
        Ok(found)
    }

    fn keys_of_table(&self, file: KeyFile, column: Option<&Columns>) -> KeysToFind {
        let error = |cause| match cause {
            FileError::NoKey { line } if column.is_none() => {
                self.malformed(Place::column(line, 1).with(Problem::EmptyKey))
            }
            cause => self.refusal(cause),
        };
        let (lines, keys) = file.column.keys.into_iter().map(|(line, key)| (line, key.into_bytes())).unzip();
        KeysToFind {
            keys,
            lines,
            warnings: file.column.warnings.iter().map(|warning| format!("{self}: {warning}")).collect(),
            bad_lines: file.bad_rows.into_iter().map(|(line, cause)| (line, error(cause))).collect(),
            wrong_column: file.wrong_column.map(|advice| format!("{self}: {advice}")),
        }
    }

    /// Reads the keys as `round get` does.
    fn keys_of_pairs(
        &self,
        content: &[u8],
        layout: Layout,
        value_type: ValueType,
        kind: Option<KeyKind>,
    ) -> Result<KeysToFind, InputError> {
        let mut found = self.list(content, layout, value_type)?;
        // With `--format tsv`, the commas and semicolons in valid URLs do not separate columns.
        let is_url =
            |key: &&Vec<u8>| !key.contains(&b' ') && key.contains(&b'/') && KeyKind::Url.normal_form(key).is_ok();
        let has_whole_urls = kind == Some(KeyKind::Url)
            && !content.contains(&b'\t')
            && found.keys.iter().filter(is_url).count() * 2 > found.keys.len();
        if !has_whole_urls && layout.format.or_else(|| self.format()) != Some(Format::Jsonl) {
            let advice = decode(content).ok().and_then(|text| wrong_column_warning(&text, kind, &found.keys));
            found.wrong_column = advice.map(|advice| format!("{self}: {advice}"));
        }
        Ok(found)
    }

    fn json_keys(&self, content: &[u8]) -> Result<KeysToFind, InputError> {
        let (text, is_damaged) = match self.text(content) {
            Err(InputError::NotText { cause: DecodeError::NotUtf8 { .. }, .. }) => {
                (String::from_utf8_lossy(content), true)
            }
            text => (text?, false),
        };
        let mut found = KeysToFind::default();
        for (line, key) in jsonl::keys_or_problems(&text).map_err(|problem| self.malformed(problem))? {
            match key {
                Ok(key) if is_damaged && String::from_utf8_lossy(&key).contains(char::REPLACEMENT_CHARACTER) => {
                    found.bad_lines.push((line, self.refusal(DecodeError::NotUtf8 { line }.into())));
                }
                Ok(key) => {
                    found.keys.push(key);
                    found.lines.push(line);
                }
                Err(problem) => found.bad_lines.push((line, self.malformed(problem))),
            }
        }
        Ok(found)
    }

    fn refusal(&self, cause: FileError) -> InputError {
        InputError::Table { source_name: self.to_string(), cause }
    }
}

impl KeysToFind {
    fn has_keys(&self) -> bool {
        !self.keys.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(name: &str, content: &[u8], column: Option<&str>) -> Result<KeysToFind, InputError> {
        let (source, layout) = (Source::File(name.into()), Layout { format: None, header: false });
        let column = column.map(|column| column.parse().unwrap());
        source.keys_for_series(content, layout, column.as_ref(), ValueType::Text, Some(KeyKind::Url))
    }

    #[test]
    fn the_lines_around_a_bad_one_keep_their_keys_and_numbers() {
        for (name, content, column) in [
            ("a.txt", &b"a.example\n\tb.example\nc.example\n"[..], None),
            ("a.txt", b"a.example\r\nb\xfccher.example\r\nc.example", None),
            ("a.csv", b"a.example\n\"b.example\nc.example\n", None),
            ("a.csv", b"1,a.example\n2,\n3,c.example\n", Some("2")),
            ("a.jsonl", b"{\"key\": \"a.example\"}\n{\"key\": b}\n{\"key\": \"c.example\"}\n", None),
            ("a.jsonl", b"\"a.example\"\n\"b\xfccher.example\"\n\"c.example\"\n", None),
            ("a.txt", b"[\"a.example\",\nnull,\n\"c.example\"]", None),
        ] {
            let found = read(name, content, column).unwrap();
            let bad_lines: Vec<_> = found.bad_lines.iter().map(|(line, _)| *line).collect();
            assert_eq!((found.lines, bad_lines), (vec![1, 3], vec![2]), "{}", content.escape_ascii());
        }
    }

    #[test]
    fn a_file_with_only_bad_lines_is_refused_by_its_first() {
        let error = read("a.txt", b"\ta\n\tb\n", None).unwrap_err();
        assert_eq!(error.to_string(), "a.txt, line 1, column 1: the key is empty");
    }

    #[test]
    fn a_history_in_json_is_refused_with_the_field_that_has_its_urls() {
        let visit = r#"{"favicon_url": "https://a.example/icon", "url": "https://a.example/"}"#;
        for (name, content) in
            [("a.json", format!("{{\"visits\": [{visit}, {visit}]}}")), ("a.log", [visit; 2].join("\n"))]
        {
            let error = read(name, content.as_bytes(), None).unwrap_err().to_string();
            assert!(error.contains("if the field \"url\" has the keys"), "{error}");
        }
    }

    #[test]
    fn a_log_in_json_is_refused_with_the_fields_that_make_its_urls() {
        let request = r#"{"client": "10.0.0.1", "host": "a.example", "uri": "/a", "referrer": "https://b.example/b"}"#;
        for (name, column) in [("a.log", None), ("a.jsonl", None), ("a.log", Some("host"))] {
            let error = read(name, [request; 2].join("\n").as_bytes(), column).unwrap_err().to_string();
            assert!(error.contains(r#".["host"] + .["uri"]"#), "{error}");
        }
    }
}
