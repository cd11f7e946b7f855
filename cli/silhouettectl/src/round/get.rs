//! `silhouettectl round get`: looks up values without revealing the keys.

use clap::Args;
use serde::Serialize;
use silhouette_client::{Mode, ValueLength};

use crate::{
    failure::{Exit, Failure},
    input::{Layout, Source},
    output::{Table, Text, View, or_none},
    session::Session,
    terminal::Bar,
    value_type::{DisplayValue, ValueType},
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round get levels-1 vertex-17 vertex-18
  silhouettectl round get levels-1 --from neighbours.txt -o json
  silhouettectl round get levels-1 vertex-17 --value-type f64
  silhouettectl round get levels-1 vertex-17 --expect 3 && echo as published
  silhouettectl round get levels-1 vertex-17 --mode pir
  silhouettectl round get levels-1 vertex-17 --trust majority
  silhouettectl round get levels-1 --from neighbours.txt --lookups 100")]
pub(crate) struct Get {
    /// Id of the round; it must be Ready
    id: String,
    #[command(flatten)]
    reading: Reading,
}

/// Where keys are looked up.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target<'a> {
    Round(&'a str),
    /// The newest round of this series.
    Series(&'a str),
}

/// What to look up, and how.
#[derive(Debug, Args)]
pub(crate) struct Reading {
    /// Keys to look up. In JSON and YAML output, keys and values that are not UTF-8 are shown as {"base64": ".."}
    #[arg(value_name = "KEY", required_unless_present_any = ["from", "lookups"])]
    keys: Vec<String>,
    /// File with more keys, looked up after KEY; any values in it are ignored; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    from: Option<Source>,
    #[command(flatten)]
    layout: Layout,
    /// Type of the values: how their bytes are shown [default: the round's type, or else text]
    #[arg(long, value_name = "TYPE", value_enum)]
    value_type: Option<ValueType>,
    /// Make exactly this many lookups, even without keys, so that nodes do not learn the number of keys. Fails if there
    /// are more keys
    #[arg(long, value_name = "N")]
    lookups: Option<u32>,
    /// How to read the values
    #[arg(long, value_name = "HOW", value_enum, default_value_t = ReadMode::Auto)]
    mode: ReadMode,
    /// Fail with exit code 1 unless every key has this value, written as for `round publish`
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    expect: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum ReadMode {
    /// Whichever takes fewer bytes, given the round's shape and the padded number of keys
    Auto,
    /// Private queries
    Pir,
    /// Download of the whole masked encoding
    Download,
}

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
}

/// All entries, in the order of the requested keys.
#[derive(Debug, Serialize)]
#[serde(transparent)]
struct Entries {
    entries: Vec<Entry>,
    /// Whether the round is a set of keys without values.
    #[serde(skip)]
    is_set: bool,
}

impl Entries {
    /// An error names the key by its position among the requested keys, never by its content.
    fn new(keys: Vec<Vec<u8>>, values: Vec<Option<Vec<u8>>>, kind: ValueType) -> Result<Self, Failure> {
        let entry = |(position, (key, value)): (usize, (Vec<u8>, Option<Vec<u8>>))| {
            let value = value.map(|bytes| kind.show(bytes)).transpose();
            let value = value.map_err(|error| Failure::Value { position, error })?;
            Ok(Entry { key: key.into(), value, round_id: None, possibly_old: false })
        };
        let entries = (1..).zip(keys.into_iter().zip(values)).map(entry).collect::<Result<_, Failure>>()?;
        Ok(Self { entries, is_set: false })
    }
}

/// Checks that every key has the expected value. An error names the position of the first that does not.
fn compare(values: &[Option<Vec<u8>>], expected: &[u8]) -> Result<(), Failure> {
    match values.iter().position(|value| value.as_deref() != Some(expected)) {
        Some(position) => Err(Failure::NotAsExpected { position: position + 1 }),
        None => Ok(()),
    }
}

impl View for Entries {
    fn table(&self, _wide: bool) -> String {
        let has_rounds = self.entries.iter().any(|entry| entry.round_id.is_some());
        let mut table = Table::new(["KEY"], has_rounds.then_some("ROUND"), "VALUE");
        for entry in &self.entries {
            let value = match &entry.value {
                Some(_) if self.is_set => "present".to_owned(),
                // An empty value is shown as an empty cell, because it is not absent.
                Some(value) => value.printable(),
                None => or_none(None::<String>),
            };
            table.row([entry.key.printable()], entry.round_id.clone(), value);
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        None
    }
}

impl Get {
    /// Looks up the keys in the round.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        self.reading.run(session, Target::Round(&self.id)).await
    }
}

impl Reading {
    /// Looks up the keys. A key that was not published is a valid result, not an error.
    pub(crate) async fn run(self, session: &Session, target: Target<'_>) -> Result<Exit, Failure> {
        session.refuse_names("looked-up keys have no names")?;
        if let Some(contradiction) = self.layout.contradiction(self.from.as_ref()) {
            return Err(Failure::Usage(contradiction.to_owned()));
        }
        let listed = match &self.from {
            Some(source) => Some((source, source.read().await?)),
            None => None,
        };
        let read = |value_type: ValueType| {
            let expected = self.expect.as_ref().map(|text| value_type.parse(text.as_bytes())).transpose();
            let expected = expected.map_err(|error| Failure::Usage(format!("--expect: {error}; see --value-type")))?;
            let listed = listed.as_ref().map(|(source, content)| source.list(content, self.layout, value_type));
            Ok::<_, Failure>((expected, listed.transpose()?.unwrap_or_default()))
        };
        // Mistakes are reported without waiting for a node.
        let assumed = self.value_type.unwrap_or_default();
        let input = read(assumed)?;
        let client = session.client()?;
        let shape = match target {
            Target::Round(id) => client.shape(id).await?,
            Target::Series(name) => client.series(name).newest().await?.shape,
        };
        let value_type = ValueType::choose(self.value_type, shape.value_type())?;
        let (expected, (listed, warnings)) = if value_type == assumed { input } else { read(value_type)? };
        session.terminal.warn(&warnings);
        let keys: Vec<_> = self.keys.into_iter().map(String::into_bytes).chain(listed).collect();
        let mode = match self.mode {
            ReadMode::Auto => Mode::Auto,
            ReadMode::Pir => Mode::Pir,
            ReadMode::Download => Mode::Download,
        };
        let bar = Bar::of_bytes(session.terminal, "looking up");
        let (answers, shape, edition) = match target {
            Target::Round(_) => {
                let mut lookups = client.get_many(shape.uid(), keys.clone()).mode(mode);
                if let Some(exactly) = self.lookups {
                    lookups = lookups.exactly(exactly);
                }
                (lookups.on_progress(|progress| bar.advance(progress)).await?, shape, None)
            }
            Target::Series(name) => {
                let mut lookups = client.series(name).get_many(keys.clone()).mode(mode);
                if let Some(exactly) = self.lookups {
                    lookups = lookups.exactly(exactly);
                }
                let found = lookups.on_progress(|progress| bar.advance(progress)).await?;
                (found.answers, found.edition.shape, Some(found.edition))
            }
        };
        drop(bar);
        session.terminal.warn(&client.take_warnings());
        let values = answers.into_values();
        let compared = expected.map_or(Ok(()), |expected| compare(&values, &expected));
        // A series may have got a list of another type meanwhile.
        let mut entries = Entries::new(keys, values, ValueType::choose(self.value_type, shape.value_type())?)?;
        entries.is_set = matches!(shape.value_length(), ValueLength::Exactly(0) | ValueLength::UpTo(0));
        if let Some(edition) = edition {
            session.terminal.warn(edition.warning().as_slice());
            for entry in &mut entries.entries {
                (entry.round_id, entry.possibly_old) = (Some(edition.round_id.clone()), edition.possibly_old);
            }
        }
        // The values are shown in any case, so that users can see an unexpected one.
        session.show(&entries)?;
        compared?;
        Ok(Exit::Done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Format;

    fn entries() -> Entries {
        let keys = [&b"vertex-17"[..], b"vertex-99", b"raw", b"\xff", b"tab\there", b"empty"];
        let values = [Some(&b"3.0"[..]), None, Some(b"\x80"), Some(b"x y"), Some(b"1\n2"), Some(b"")];
        let values = values.map(|value| value.map(<[u8]>::to_vec)).into();
        Entries::new(keys.map(<[u8]>::to_vec).into(), values, ValueType::Text).expect("all is text")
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
        let entries = Entries::new(keys(), vec![three.clone(), None, three.clone()], ValueType::F64).expect("numbers");
        let expected = serde_json::json!([
            { "key": "a", "value": 3.0 }, { "key": "b", "value": null }, { "key": "c", "value": 3.0 },
        ]);
        assert_eq!(serde_json::to_value(&entries).expect("serialises"), expected);
        let failure = Entries::new(keys(), vec![three, None, Some(vec![1])], ValueType::F64).expect_err("too short");
        let message = failure.sentence().expect("it says so");
        assert_eq!(message, "key 3: the value has 1 bytes, but f64 needs 8; see --value-type");
        assert_eq!(failure.exit(), Exit::Refused);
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
