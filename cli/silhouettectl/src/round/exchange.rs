//! `silhouettectl round exchange`: does all that a worker does in a round. A small round takes a single call.

use clap::Args;

use super::{
    get::{Get, KEYS_HAVE_NO_NAMES},
    start::SpecFlags,
    wait::{show_ready, until_ready},
    worker_pairs::{WorkerPairs, capacity, invalid_pairs, with_place_in_file},
};
use crate::{
    failure::{Exit, Failure},
    session::Session,
    terminal::Bar,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round exchange levels-5 --workers 2 --worker w0 \\
    --from levels.tsv vertex-17 vertex-18
  silhouettectl round exchange levels-6 --workers 2 --worker w0 \\
    --from levels.tsv --value-type u64 &&
    silhouettectl round get levels-6 --from neighbours.txt")]
pub(crate) struct Exchange {
    /// Id of the round. The first worker starts it, and all must describe it with the same flags
    id: String,
    /// Keys to look up once the round is Ready. For a file of keys, or other ways to read, use `round get` afterwards
    #[arg(value_name = "KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    pairs: WorkerPairs,
    #[command(flatten)]
    flags: SpecFlags,
}

impl Exchange {
    /// After any failure, the command can be repeated.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let Self { id, keys, pairs, flags } = self;
        if !keys.is_empty() {
            session.refuse_names(KEYS_HAVE_NO_NAMES)?;
        }
        let spec = flags.spec_with_warning(session)?;
        let content = pairs.read(None, async { capacity(&session.client()?, &spec, None).await }).await?;
        let publication = pairs.publication(session, content, (&id, &spec), None)?;
        if let Some(why) = invalid_pairs(&spec, &publication) {
            return Err(Failure::InvalidPairs(why));
        }

        let (client, bar) = (session.client()?, Bar::of_bytes(session.terminal, "publishing"));
        let exchange = client.exchange(id, &spec, pairs.worker, publication.pairs.iter());
        let published = exchange.on_progress(|progress| bar.advance(progress)).publish().await;
        drop(bar);
        let (published, wait) = published.map_err(|error| with_place_in_file(error, &publication))?;
        drop(publication);
        let round = until_ready(session, wait, false).await?;
        if keys.is_empty() {
            show_ready(session, &round)?;
        } else {
            Get::of_keys(round.id, keys).look_up(session, &client, round.uid.into(), Vec::new()).await?;
        }
        Ok(session.exit_after(!published.already))
    }
}
