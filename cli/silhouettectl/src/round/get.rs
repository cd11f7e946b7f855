//! `silhouettectl round get`: looks up values without revealing the keys.

mod entries;

use clap::Args;
use silhouette_client::{Client, Mode, RoundName, ValueLength, lists::Columns};

pub(crate) use self::entries::{Entries, Found, compare};
use crate::{
    failure::{Exit, Failure},
    input::{EARLY_CHECK_BYTES, InputFile, KeysToFind, Layout, Source},
    row::{self, choose_rows, type_in_files},
    session::Session,
    terminal::Bar,
    value_type::{Notation as _, ValueType, choose_type, type_flag},
};

pub(super) const KEYS_HAVE_NO_NAMES: &str = "looked-up keys have no names";

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round get levels-1 vertex-17 vertex-18
  silhouettectl round get levels-1 --from neighbours.txt -o json
  silhouettectl round get levels-1 --from people.csv --column name
  silhouettectl round get levels-1 vertex-17 --value-type f64
  silhouettectl round get levels-1 vertex-17 --expect 3 && echo as published
  silhouettectl round get levels-1 vertex-17 --lookups 1
  silhouettectl round get levels-1 vertex-17 --mode pir
  silhouettectl round get levels-1 vertex-17 --trust majority
  silhouettectl round get levels-1 --from neighbours.txt --lookups 100")]
pub(crate) struct Get {
    /// Id of the round; it must be Ready
    id: String,
    #[command(flatten)]
    reading: Reading,
    /// Column of the table in --from, or field of its JSON records, that has the keys: by name, or by number from 1
    #[arg(long, value_name = "COLUMN", requires = "from")]
    column: Option<Columns>,
}

/// What to look up, and how. `series get` has these arguments too.
#[derive(Debug, Args)]
pub(crate) struct Reading {
    /// Keys to look up. In JSON and YAML output, keys and values that are not UTF-8 are shown as {"base64": ".."}
    #[arg(value_name = "KEY", required_unless_present_any = ["from", "lookups"])]
    keys: Vec<String>,
    /// File with more keys, looked up after KEY; any values in it are ignored; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    pub(crate) from: Option<Source>,
    #[command(flatten)]
    pub(crate) layout: Layout,
    /// Type of the values: how their bytes are shown [default: the round's type, or else text]
    #[arg(long, value_name = "TYPE", value_parser = type_flag())]
    pub(crate) value_type: Option<ValueType>,
    /// Make exactly this many lookups, even without keys, so that nodes do not learn the number of keys. Fails if there
    /// are more keys [default: the next multiple of the expected lookups, even for one key]
    #[arg(long, value_name = "N")]
    pub(crate) lookups: Option<u32>,
    /// How to read the values
    #[arg(long, value_name = "HOW", value_enum, default_value_t = ReadMode::Auto)]
    pub(crate) mode: ReadMode,
    /// Fail with exit code 1 unless every key has this value, written as for `round publish`
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    expect: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum ReadMode {
    /// A download if the round is small, or if that takes at most 1.5 times the bytes of queries; for a list, fewer bytes
    Auto,
    /// Private queries
    Pir,
    /// Download of the whole masked encoding
    Download,
}

impl From<ReadMode> for Mode {
    fn from(mode: ReadMode) -> Self {
        match mode {
            ReadMode::Auto => Self::Auto,
            ReadMode::Pir => Self::Pir,
            ReadMode::Download => Self::Download,
        }
    }
}

impl Get {
    /// Looks up the keys in the round. A key that was not published is a valid result, not an error.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let content = self.reading.read_file(session, self.reading.file(self.column.as_ref(), true)).await?;
        if content.len() <= EARLY_CHECK_BYTES {
            // Only a round of JSON documents takes every dictionary.
            self.keys_in(&content, self.reading.value_type.unwrap_or(ValueType::Json))?;
        }
        self.look_up(session, &session.reader()?, self.id.as_str().into(), content).await
    }

    /// A lookup of these keys, with the defaults of all flags.
    pub(super) fn of_keys(id: String, keys: Vec<String>) -> Self {
        let (layout, mode) = (Layout::default(), ReadMode::Auto);
        let reading = Reading { keys, from: None, layout, value_type: None, lookups: None, mode, expect: None };
        Self { id, reading, column: None }
    }

    fn keys_in(&self, content: &[u8], kind: ValueType) -> Result<KeysToFind, Failure> {
        let file = self.reading.file(self.column.as_ref(), true);
        Ok(file.map_or_else(|| Ok(KeysToFind::default()), |file| file.keys(content, kind))?)
    }

    /// Looks up the keys on the command line and in this content of their file, and shows the values.
    pub(super) async fn look_up(
        &self,
        session: &Session,
        client: &Client,
        round: RoundName,
        content: Vec<u8>,
    ) -> Result<Exit, Failure> {
        let reading = &self.reading;
        let shape = client.shape_for_lookups(round, reading.mode.into()).await?;
        let value_type = choose_type(reading.value_type, shape.value_type())?;
        let rows = choose_rows(reading.value_type, shape.row_type());
        let expected = match rows.zip(reading.expect.as_ref()) {
            Some((rows, text)) => {
                Some(row::parse(rows, text.as_bytes()).map_err(|error| Failure::Usage(format!("--expect: {error}")))?)
            }
            None => reading.expected(value_type)?,
        };
        let listed = self.keys_in(&content, type_in_files(value_type, rows))?;
        drop(content);
        reading.refuse_empty(&listed)?;
        session.terminal.warn(&listed.warnings);
        let keys = reading.keys_before(&listed);
        let mut lookups = client.get_many(shape.uid(), keys.clone()).mode(reading.mode.into());
        if let Some(exactly) = reading.lookups {
            lookups = lookups.exactly(exactly);
        }
        let bar = Bar::of_bytes(session.terminal, "looking up");
        let values = lookups.on_progress(|progress| bar.advance(progress)).await?.into_values();
        drop(bar);
        session.terminal.warn(&client.take_warnings());
        let compared = expected.map_or(Ok(()), |expected| compare(&values, &expected));
        // The values are shown in any case, so that users can see an unexpected one.
        let found = keys.zip(values.iter().map(Option::as_deref));
        session.show(&Entries::new(found, value_type, has_no_values(shape.value_length()))?.with_rows(rows))?;
        compared.map(|()| Exit::Done)
    }
}

impl Reading {
    /// The file of `--from`.
    pub(crate) fn file<'a>(&'a self, columns: Option<&'a Columns>, is_for_round: bool) -> Option<InputFile<'a>> {
        self.from.as_ref().map(|source| InputFile { source, layout: self.layout, columns, is_for_round })
    }

    /// Checks the flags, and returns the content of the file.
    pub(crate) async fn read_file(&self, session: &Session, file: Option<InputFile<'_>>) -> Result<Vec<u8>, Failure> {
        session.refuse_names(KEYS_HAVE_NO_NAMES)?;
        if let Some(contradiction) = self.layout.contradiction(self.from.as_ref().and_then(Source::format)) {
            return Err(Failure::Usage(contradiction.to_owned()));
        }
        self.expected(self.value_type.unwrap_or_default())?;
        Ok(match file {
            Some(file) => file.read_keys().await?,
            None => Vec::new(),
        })
    }

    /// Fails if the file has no keys, unless `--lookups` asks for lookups even then.
    pub(crate) fn refuse_empty(&self, listed: &KeysToFind) -> Result<(), Failure> {
        match &self.from {
            Some(from) if listed.keys.is_empty() && self.lookups.unwrap_or(0) == 0 && !from.is_null_device() => {
                Err(Failure::Usage(format!(
                    "{from} has no keys, so the program that writes it may have failed; if it may be empty, give --lookups"
                )))
            }
            _ => Ok(()),
        }
    }

    /// The value of `--expect`.
    pub(crate) fn expected(&self, value_type: ValueType) -> Result<Option<Vec<u8>>, Failure> {
        let expected = self.expect.as_ref().map(|text| value_type.parse(text.as_bytes()).map(Vec::from)).transpose();
        expected.map_err(|error| Failure::Usage(format!("--expect: {error}; see --value-type")))
    }

    /// The keys on the command line, followed by those of `--from`.
    pub(crate) fn keys_before<'a>(&'a self, listed: &'a KeysToFind) -> impl Iterator<Item = &'a [u8]> + Clone {
        self.keys.iter().map(String::as_bytes).chain(listed.keys.keys())
    }
}

pub(crate) const fn has_no_values(length: ValueLength) -> bool {
    matches!(length, ValueLength::Exactly(0) | ValueLength::UpTo(0))
}
