//! Renders the keys that were looked up, with their values.

use std::fmt::Display;

use serde::{Serialize, Serializer};
use silhouette_client::{Edition, RowType};

use crate::{
    failure::Failure,
    output::{NONE, Table, Text, View},
    round::hashed_list::SignatureDocument,
    row,
    value_type::{DisplayValue, Notation as _, ValueError, ValueType},
};

/// A key, and its value unless it is absent.
pub(crate) type Found<'a> = (&'a [u8], Option<&'a [u8]>);

/// A key and the value that was found.
#[derive(Debug, Serialize)]
pub(crate) struct Entry<'a> {
    key: Text<'a>,
    value: Option<DisplayValue<'a>>,
    /// The round that a series was read in.
    #[serde(rename = "roundId", skip_serializing_if = "Option::is_none")]
    round_id: Option<&'a str>,
    /// Whether no server could confirm that this round is the current list.
    #[serde(rename = "possiblyOld", skip_serializing_if = "std::ops::Not::not")]
    possibly_old: bool,
    #[serde(flatten)]
    hashed: Option<HashedEntry<'a>>,
}

/// What only a hashed list says about a key.
#[derive(Debug, Serialize)]
struct HashedEntry<'a> {
    /// The listed key or its listed parent, in normal form.
    matched: Option<Text<'a>>,
    /// Whether the signature was checked with one of the reader's public keys.
    verified: bool,
    signature: Option<&'a SignatureDocument>,
}

/// All entries, in the order of the requested keys. Each is converted only while it is printed, since there may be millions.
#[derive(Debug)]
pub(crate) struct Entries<'a, I> {
    found: I,
    kind: ValueType,
    rows: Option<RowType>,
    /// Whether an empty value only says that its key is present: in a round without values, and in a hashed list.
    is_set: bool,
    edition: Option<&'a Edition>,
    /// The entry of a hashed list that matched each key.
    matched: &'a [Option<Vec<u8>>],
    signature: Option<SignatureDocument>,
}

impl<'a, I: Iterator<Item = Found<'a>> + Clone> Entries<'a, I> {
    /// An error names the key by its position among the requested keys, never by its content.
    pub(crate) fn new(found: I, kind: ValueType, is_set: bool) -> Result<Self, Failure> {
        let entries = Self { found, kind, rows: None, is_set, edition: None, matched: &[], signature: None };
        // Any bytes can be shown as these types.
        if !matches!(kind, ValueType::Text | ValueType::Bytes) {
            // So can any eight bytes as a number, and reading them would be a cache miss for each.
            let is_number = |value: Option<&[u8]>| kind.is_number() && value.is_some_and(|bytes| bytes.len() == 8);
            for (position, (_, value)) in (1..).zip(entries.found.clone()).filter(|(_, (_, value))| !is_number(*value))
            {
                entries.show(value).map_err(|error| Failure::Value { position, error })?;
            }
        }
        Ok(entries)
    }

    /// Shows the values as numbers, if they are rows of this type.
    pub(crate) fn with_rows(self, rows: Option<RowType>) -> Self {
        Self { rows, ..self }
    }

    /// Adds the list of a series that the values come from and, if it is hashed, the entry that matched each key.
    pub(crate) fn of_edition(self, edition: &'a Edition, matched: &'a [Option<Vec<u8>>]) -> Self {
        let signature = edition.hashed.as_ref().and_then(|list| list.signature.as_ref()).map(SignatureDocument::from);
        Self { edition: Some(edition), matched, signature, ..self }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Entry<'_>> {
        self.found.clone().enumerate().map(|(index, (key, value))| Entry {
            key: Text::new(key),
            value: self.show(value).expect("all values have been checked"),
            round_id: self.edition.map(|edition| edition.round_id.as_str()),
            possibly_old: self.edition.is_some_and(|edition| edition.possibly_old),
            hashed: self.edition.filter(|edition| edition.hashed.is_some()).map(|edition| HashedEntry {
                matched: self.matched.get(index).and_then(Option::as_deref).map(Text::new),
                verified: edition.verified,
                signature: self.signature.as_ref(),
            }),
        })
    }

    fn show(&self, value: Option<&'a [u8]>) -> Result<Option<DisplayValue<'a>>, ValueError> {
        if let Some(numbers) = self.rows.zip(value).and_then(|(rows, bytes)| row::show(rows, bytes)) {
            return Ok(Some(DisplayValue::Json(numbers)));
        }
        value
            .map(|bytes| if self.is_set && bytes.is_empty() { ValueType::Text } else { self.kind }.show(bytes))
            .transpose()
    }
}

/// Checks that every key has the expected value. An error names the position of the first that does not.
pub(crate) fn compare(values: &[Option<Vec<u8>>], expected: &[u8]) -> Result<(), Failure> {
    match values.iter().position(|value| value.as_deref() != Some(expected)) {
        Some(position) => Err(Failure::NotAsExpected { position: position + 1 }),
        None => Ok(()),
    }
}

impl<'a, I: Iterator<Item = Found<'a>> + Clone> Serialize for Entries<'a, I> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

impl<'a, I: Iterator<Item = Found<'a>> + Clone> View for Entries<'a, I> {
    fn table(&self, _wide: bool) -> String {
        fn cell(content: Option<&impl Display>) -> &dyn Display {
            content.map_or(&NONE, |content| content)
        }
        let matched = self.edition.and_then(|edition| edition.hashed.as_ref()).map(|_| "MATCH");
        let mut table = Table::new(["KEY"], self.edition.map(|_| "ROUND").into_iter().chain(matched), "VALUE");
        for Entry { key, value, round_id, hashed, .. } in self.iter() {
            // An empty value is shown as an empty cell, because it is not absent.
            let is_present =
                self.is_set && matches!(&value, Some(DisplayValue::Text(Text::Utf8(text))) if text.is_empty());
            let round = round_id.as_ref().map(|id| cell(Some(id)));
            let matched = hashed.as_ref().map(|hashed| cell(hashed.matched.as_ref()));
            let value = if is_present { &"present" } else { cell(value.as_ref()) };
            table.row([cell(Some(&key))], round.into_iter().chain(matched), value);
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        None
    }

    fn has_json_text(&self) -> bool {
        self.kind == ValueType::Json
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{failure::Exit, output::Format};

    fn entries() -> impl View {
        let keys = [&b"vertex-17"[..], b"vertex-99", b"raw", b"\xff", b"tab\there", b"empty"];
        let values = [Some(&b"3.0"[..]), None, Some(b"\x80"), Some(b"x y"), Some(b"1\n2"), Some(b"")];
        Entries::new(keys.into_iter().zip(values), ValueType::Text, false).expect("all is text")
    }

    #[test]
    fn a_document_is_an_array_of_keys_and_values() {
        let expected = serde_json::json!([
            { "key": "vertex-17", "value": "3.0" },
            { "key": "vertex-99", "value": null },
            { "key": "raw", "value": { "base64": "gA==" } },
            { "key": { "base64": "/w==" }, "value": "x y" },
            { "key": "tab\there", "value": "1\n2" },
            { "key": "empty", "value": "" },
        ]);
        assert_eq!(serde_json::to_value(entries()).expect("serialises"), expected);
    }

    #[test]
    fn numbers_are_shown_as_numbers_and_an_invalid_one_is_named_by_position() {
        let (keys, three) = ([&b"a"[..], b"b", b"c"], &3.0_f64.to_le_bytes()[..]);
        let numbers = |last| Entries::new(keys.into_iter().zip([Some(three), None, Some(last)]), ValueType::F64, false);
        let entries = numbers(three).expect("numbers");
        let expected = serde_json::json!([
            { "key": "a", "value": 3.0 }, { "key": "b", "value": null }, { "key": "c", "value": 3.0 },
        ]);
        assert_eq!(serde_json::to_value(&entries).expect("serialises"), expected);
        let failure = numbers(&[1]).expect_err("too short");
        let message = failure.sentence().expect("it says so");
        assert_eq!(message, "key 3: the value has 1 bytes, but f64 needs 8; see --value-type");
        assert_eq!(failure.exit(), Exit::Refused);
    }

    #[test]
    fn a_json_value_keeps_its_digits_in_every_format() {
        let document = "[0.9999999999999999, 123456789012345678901234]";
        let entries =
            Entries::new([(&b"a"[..], Some(document.as_bytes()))].into_iter(), ValueType::Json, false).expect("JSON");
        for format in [Format::Table, Format::Json, Format::Yaml] {
            let rendered = format.render(&entries).expect("renders");
            assert!(rendered.contains(&format!(" {document}\n")), "{rendered}");
        }
    }

    #[test]
    fn the_first_key_with_a_wrong_or_missing_value_is_named_by_position() {
        let values = |texts: &[Option<&str>]| -> Vec<_> { texts.iter().map(|text| text.map(Into::into)).collect() };
        assert!(compare(&values(&[Some("3"), Some("3")]), b"3").is_ok());
        for (texts, position) in [([Some("3"), Some("4")], 2), ([None, Some("3")], 1), ([Some("3"), None], 2)] {
            let failure = compare(&values(&texts), b"3").expect_err("one differs");
            let sentence = format!("key {position} does not have the value given by --expect");
            assert_eq!((failure.exit(), failure.sentence()), (Exit::Refused, Some(sentence)));
        }
    }

    #[test]
    fn a_table_has_one_line_per_key() {
        let expected = "\
KEY           VALUE
vertex-17     3.0
vertex-99     <none>
raw           base64:gA==
base64:/w==   x y
tab\\there     1\\n2
empty
";
        assert_eq!(Format::Table.render(&entries()).expect("renders"), expected);
        assert!(matches!(Format::Name.render(&entries()), Err(Failure::Usage(_))));
    }
}
