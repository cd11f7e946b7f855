//! Renders the keys that were looked up, with their values.

use serde::Serialize;
use silhouette_client::Edition;

use crate::{
    failure::Failure,
    output::{Table, Text, View, or_none},
    round::hashed_list::SignatureDocument,
    value_type::{DisplayValue, Notation as _, ValueType},
};

/// A key and the value that was found.
#[derive(Debug, Serialize)]
struct Entry {
    key: Text,
    value: Option<DisplayValue>,
    /// The round that a series was read in.
    #[serde(rename = "roundId", skip_serializing_if = "Option::is_none")]
    round_id: Option<String>,
    /// Whether no server could confirm that this round is the current list.
    #[serde(rename = "possiblyOld", skip_serializing_if = "std::ops::Not::not")]
    possibly_old: bool,
    #[serde(flatten)]
    hashed: Option<HashedEntry>,
}

/// What only a hashed list says about a key.
#[derive(Debug, Serialize)]
struct HashedEntry {
    /// The listed key or its listed parent, in normal form.
    matched: Option<Text>,
    /// Whether the signature was checked with one of the reader's public keys.
    verified: bool,
    signature: Option<SignatureDocument>,
}

/// All entries, in the order of the requested keys.
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub(crate) struct Entries {
    entries: Vec<Entry>,
    /// Whether an empty value only says that its key is present: in a round without values, and in a hashed list.
    #[serde(skip)]
    is_set: bool,
}

impl Entries {
    /// An error names the key by its position among the requested keys, never by its content.
    pub(crate) fn new(
        keys: Vec<Vec<u8>>,
        values: Vec<Option<Vec<u8>>>,
        kind: ValueType,
        is_set: bool,
    ) -> Result<Self, Failure> {
        let entry = |(position, (key, value)): (usize, (Vec<u8>, Option<Vec<u8>>))| {
            let show = |bytes: Vec<u8>| if is_set && bytes.is_empty() { ValueType::Text } else { kind }.show(bytes);
            let value = value.map(show).transpose().map_err(|error| Failure::Value { position, error })?;
            Ok(Entry { key: key.into(), value, round_id: None, possibly_old: false, hashed: None })
        };
        let entries = (1..).zip(keys.into_iter().zip(values)).map(entry).collect::<Result<_, Failure>>()?;
        Ok(Self { entries, is_set })
    }

    /// Adds the list of a series that the values come from and, if it is hashed, the entry that matched each key.
    pub(crate) fn add_edition(&mut self, edition: &Edition, matched: Vec<Option<Vec<u8>>>) {
        for entry in &mut self.entries {
            (entry.round_id, entry.possibly_old) = (Some(edition.round_id.clone()), edition.possibly_old);
        }
        let Some(list) = &edition.hashed else { return };
        let signature = list.signature.as_ref().map(SignatureDocument::from);
        for (entry, matched) in self.entries.iter_mut().zip(matched) {
            let matched = matched.map(Text::from);
            entry.hashed = Some(HashedEntry { matched, verified: edition.verified, signature: signature.clone() });
        }
    }
}

/// Checks that every key has the expected value. An error names the position of the first that does not.
pub(crate) fn compare(values: &[Option<Vec<u8>>], expected: &[u8]) -> Result<(), Failure> {
    match values.iter().position(|value| value.as_deref() != Some(expected)) {
        Some(position) => Err(Failure::NotAsExpected { position: position + 1 }),
        None => Ok(()),
    }
}

impl View for Entries {
    fn table(&self, _wide: bool) -> String {
        let round = self.entries.iter().any(|entry| entry.round_id.is_some()).then_some("ROUND");
        let matched = self.entries.iter().any(|entry| entry.hashed.is_some()).then_some("MATCH");
        let mut table = Table::new(["KEY"], round.into_iter().chain(matched), "VALUE");
        for entry in &self.entries {
            let value = match entry.value.as_ref().map(DisplayValue::printable) {
                Some(value) if self.is_set && value.is_empty() => "present".to_owned(),
                // An empty value is shown as an empty cell, because it is not absent.
                Some(value) => value,
                None => or_none(None::<String>),
            };
            let matched = entry.hashed.as_ref().map(|hashed| or_none(hashed.matched.as_ref().map(Text::printable)));
            table.row([entry.key.printable()], entry.round_id.clone().into_iter().chain(matched), value);
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        None
    }

    fn has_json_text(&self) -> bool {
        self.entries.iter().filter_map(|entry| entry.value.as_ref()).any(DisplayValue::is_json)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{failure::Exit, output::Format};

    fn entries() -> Entries {
        let keys = [&b"vertex-17"[..], b"vertex-99", b"raw", b"\xff", b"tab\there", b"empty"];
        let values = [Some(&b"3.0"[..]), None, Some(b"\x80"), Some(b"x y"), Some(b"1\n2"), Some(b"")];
        let values = values.map(|value| value.map(<[u8]>::to_vec)).into();
        Entries::new(keys.map(<[u8]>::to_vec).into(), values, ValueType::Text, false).expect("all is text")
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
        let keys = || vec![b"a".to_vec(), b"b".to_vec(), b"c".to_vec()];
        let three = Some(3.0_f64.to_le_bytes().to_vec());
        let entries =
            Entries::new(keys(), vec![three.clone(), None, three.clone()], ValueType::F64, false).expect("numbers");
        let expected = serde_json::json!([
            { "key": "a", "value": 3.0 }, { "key": "b", "value": null }, { "key": "c", "value": 3.0 },
        ]);
        assert_eq!(serde_json::to_value(&entries).expect("serialises"), expected);
        let failure =
            Entries::new(keys(), vec![three, None, Some(vec![1])], ValueType::F64, false).expect_err("too short");
        let message = failure.sentence().expect("it says so");
        assert_eq!(message, "key 3: the value has 1 bytes, but f64 needs 8; see --value-type");
        assert_eq!(failure.exit(), Exit::Refused);
    }

    #[test]
    fn a_json_value_keeps_its_digits_in_every_format() {
        let document = "[0.9999999999999999, 123456789012345678901234]";
        let entries =
            Entries::new(vec![b"a".into()], vec![Some(document.into())], ValueType::Json, false).expect("JSON");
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
