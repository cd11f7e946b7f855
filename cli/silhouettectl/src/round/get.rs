//! `silhouettectl round get`: looks up values without revealing the keys.

mod entries;

use clap::Args;
use silhouette_client::{
    Edition, Error, Mode, Reason, ValueLength,
    lists::{KeyKind, PublicKey},
};

use self::entries::{Entries, compare};
use super::hashed_list::validity;
use crate::{
    failure::{Exit, Failure},
    input::{KeysToFind, Layout, Source},
    session::Session,
    terminal::Bar,
    value_type::ValueType,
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
    /// The newest list of a series. If there are public keys, it must be signed with one of them.
    Series {
        name: &'a str,
        public_keys: &'a [PublicKey],
    },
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

impl From<ReadMode> for Mode {
    fn from(mode: ReadMode) -> Self {
        match mode {
            ReadMode::Auto => Self::Auto,
            ReadMode::Pir => Self::Pir,
            ReadMode::Download => Self::Download,
        }
    }
}

/// What the arguments ask for, read for one type of values and one kind of keys.
#[derive(Debug)]
struct Request {
    /// The keys of `--from`.
    listed: KeysToFind,
    /// The value of `--expect`.
    expected: Option<Vec<u8>>,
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
        let content = match &self.from {
            Some(source) => source.read().await?,
            None => Vec::new(),
        };
        // Mistakes are reported without waiting for a node.
        self.request(&content, self.value_type.unwrap_or_default(), None)?;
        match target {
            Target::Round(id) => self.in_round(session, &content, id).await,
            Target::Series { name, public_keys } => self.in_series(session, &content, name, public_keys).await,
        }
    }

    async fn in_round(&self, session: &Session, content: &[u8], id: &str) -> Result<Exit, Failure> {
        let client = session.client()?;
        let shape = client.shape(id).await?;
        let value_type = ValueType::choose(self.value_type, shape.value_type())?;
        let Request { listed, expected } = self.request(content, value_type, None)?;
        session.terminal.warn(&listed.warnings);
        let keys = self.keys_before(listed.keys);
        let mut lookups = client.get_many(shape.uid(), keys.clone()).mode(self.mode.into());
        if let Some(exactly) = self.lookups {
            lookups = lookups.exactly(exactly);
        }
        let bar = Bar::of_bytes(session.terminal, "looking up");
        let values = lookups.on_progress(|progress| bar.advance(progress)).await?.into_values();
        drop(bar);
        session.terminal.warn(&client.take_warnings());
        let compared = expected.map_or(Ok(()), |expected| compare(&values, &expected));
        // The values are shown in any case, so that users can see an unexpected one.
        session.show(&Entries::new(keys, values, value_type, has_no_values(shape.value_length()))?)?;
        compared.map(|()| Exit::Done)
    }

    async fn in_series(
        &self,
        session: &Session,
        content: &[u8],
        name: &str,
        public_keys: &[PublicKey],
    ) -> Result<Exit, Failure> {
        let client = session.client()?;
        let mut series = client.series(name);
        if !public_keys.is_empty() {
            series = series.verified_by(public_keys.iter().copied())?;
        }
        let newest = series.newest().await?;
        let value_type = ValueType::choose(self.value_type, newest.value_type())?;
        let key_kind = newest.hashed.as_ref().map(|list| list.key_kind);
        let Request { listed, expected } = self.request(content, value_type, key_kind)?;
        session.terminal.warn(&listed.warnings);
        let keys = self.keys_before(listed.keys);
        let mut lookups = series.get_many(keys.clone()).mode(self.mode.into());
        if let Some(exactly) = self.lookups {
            lookups = lookups.exactly(exactly);
        }
        let bar = Bar::of_bytes(session.terminal, "looking up");
        let found = lookups.on_progress(|progress| bar.advance(progress)).await;
        drop(bar);
        let found = found.map_err(|error| self.locate_invalid_key(error, key_kind, &keys, &listed.lines))?;
        session.terminal.warn(&client.take_warnings());
        let (edition, values) = (found.edition, found.answers.into_values());
        let compared = expected.map_or(Ok(()), |expected| compare(&values, &expected));
        // The series may have got a list of another type meanwhile.
        let value_type = ValueType::choose(self.value_type, edition.value_type())?;
        let is_set = edition.hashed.is_some() || has_no_values(edition.shape.value_length());
        let mut entries = Entries::new(keys, values, value_type, is_set)?;
        entries.add_edition(&edition, found.matched);
        session.terminal.warn(edition.warning().as_slice());
        if let Some(verification) = verification(&edition) {
            session.terminal.report_step(verification);
        }
        session.show(&entries)?;
        compared.map(|()| Exit::Done)
    }

    /// Reads `--expect`, and the content of `--from`.
    fn request(&self, content: &[u8], value_type: ValueType, key_kind: Option<KeyKind>) -> Result<Request, Failure> {
        let expected = self.expect.as_ref().map(|text| value_type.parse(text.as_bytes())).transpose();
        let expected = expected.map_err(|error| Failure::Usage(format!("--expect: {error}; see --value-type")))?;
        let listed = self.from.as_ref().map(|source| source.list(content, self.layout, value_type, key_kind));
        Ok(Request { listed: listed.transpose()?.unwrap_or_default(), expected })
    }

    /// The keys on the command line, followed by those of `--from`.
    fn keys_before(&self, listed: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
        self.keys.iter().map(|key| key.as_bytes().to_vec()).chain(listed).collect()
    }

    /// If the error is about an invalid key, names the place of that key, but never the key. `lines` are those of `--from`.
    fn locate_invalid_key(&self, error: Error, kind: Option<KeyKind>, keys: &[Vec<u8>], lines: &[usize]) -> Failure {
        let kind = kind.filter(|_| error.known_reason() == Some(Reason::InvalidKey));
        let invalid = keys.iter().enumerate().find_map(|(index, key)| Some((index, kind?.normal_form(key).err()?)));
        let Some((index, cause)) = invalid else { return error.into() };
        let place = match (&self.from, index.checked_sub(self.keys.len())) {
            (Some(source), Some(listed)) => format!("the key in line {} of {source}", lines[listed]),
            _ => format!("key {}", index + 1),
        };
        Failure::InvalidKey { place, cause }
    }
}

const fn has_no_values(length: ValueLength) -> bool {
    matches!(length, ValueLength::Exactly(0) | ValueLength::UpTo(0))
}

/// Whether a hashed list was verified, and when it was signed; `None` for other lists.
fn verification(edition: &Edition) -> Option<String> {
    let round = &edition.round_id;
    Some(match &edition.hashed.as_ref()?.signature {
        Some(signature) if edition.verified => format!("{round} is verified: {}", validity(signature)),
        Some(signature) => format!("{round} is not verified without --public-key: {}", validity(signature)),
        None => format!("{round} is not verified: it has no signature"),
    })
}
