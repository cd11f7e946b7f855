//! Lists all pairs of a plain round.

use std::{fmt, sync::Arc};

use silhouette_proto::PlainPairs;

use super::{CachedRound, Mode, Source, download::Download, transfer::DOWNLOADING};
use crate::{Error, Reason, RoundName, RowType, ValueType};

/// All pairs of a [plain](crate::RoundSpec::plain) round; made by [`Client::pairs`](crate::Client::pairs).
#[derive(Clone)]
pub struct Pairs {
    /// Its download is complete.
    round: Arc<CachedRound>,
}

impl Pairs {
    pub(crate) async fn download(source: Source, name: RoundName) -> Result<Self, Error> {
        let round = source.describe(&name, Mode::Download).await?;
        if !round.shape.is_plain() {
            let problem = "the round cannot be listed, because its encoding contains no keys; to list a round, start it \
                           with --plain (plain=True in Python, RoundSpec::plain in Rust)";
            return Err(Error::precondition(Reason::RoundNotPlain, problem.to_owned()));
        }
        source.download(&round, DOWNLOADING, &mut |_| ()).await?;
        Ok(Self { round })
    }

    /// Each key with its value, in ascending order of the keys' bytes.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> + Clone {
        self.round.encoding.get().and_then(plain_pairs).into_iter().flat_map(PlainPairs::iter)
    }

    /// Type of the values, if the round records one.
    pub fn value_type(&self) -> Option<ValueType> {
        self.round.shape.value_type()
    }

    /// Type of the rows of numbers, if the round records one.
    pub fn row_type(&self) -> Option<RowType> {
        self.round.shape.row_type()
    }
}

const fn plain_pairs(download: &Download) -> Option<&PlainPairs> {
    match download {
        Download::Plain(pairs) => Some(pairs),
        Download::Table(_) | Download::Sorted(_) => None,
    }
}

impl fmt::Debug for Pairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pairs").field("round", &self.round.shape.uid()).finish_non_exhaustive()
    }
}
