//! `silhouettectl round exchange`: does all that a worker does in a round. A small round takes a single call.

use clap::Args;

use super::{
    get::Get,
    start::SpecFlags,
    wait::{show_ready, until_ready},
    worker_pairs::{WorkerPairs, capacity, invalid_pairs, with_place_in_file},
};
use crate::{
    failure::{Exit, Failure},
    input::Source,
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
    --from levels.tsv --value-type u64 --keys-from neighbours.txt -o json")]
pub(crate) struct Exchange {
    /// Id of the round. The first worker starts it, and all must describe it with the same flags
    id: String,
    /// Keys to look up once the round is Ready, as with `round get`
    #[arg(value_name = "KEY")]
    keys: Vec<String>,
    /// File with more keys, looked up after KEY; its format is detected; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    keys_from: Option<Source>,
    #[command(flatten)]
    pairs: WorkerPairs,
    #[command(flatten)]
    flags: SpecFlags,
}

impl Exchange {
    /// Reads both files before it publishes anything. After any failure, the command can be repeated.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let Self { id, keys, keys_from, pairs, flags } = self;
        if pairs.from == Source::StandardInput && keys_from == Some(Source::StandardInput) {
            return Err(Failure::Usage("--from and --keys-from cannot both read standard input".to_owned()));
        }
        let spec = flags.spec_with_warning(session)?;
        let lookup = if keys.is_empty() && keys_from.is_none() {
            None
        } else {
            let get = Get::with_defaults(id.clone(), keys, keys_from);
            Some((get.read_keys(session).await?, get))
        };
        let content = pairs.read(None, async { capacity(&session.client()?, &spec, None).await }).await?;
        let publication = pairs.publication(session, content, (&id, &spec), None)?;
        if let Some(why) = invalid_pairs(&spec, &publication) {
            return Err(Failure::InvalidPairs(why));
        }

        let (client, bar) = (session.client()?, Bar::of_bytes(session.terminal, "publishing"));
        let exchange = client.exchange(id, &spec, pairs.worker, publication.pairs.iter());
        let published = exchange.on_progress(|progress| bar.advance(progress)).publish().await;
        drop(bar);
        let (_, wait) = published.map_err(|error| with_place_in_file(error, &publication))?;
        drop(publication);
        let round = until_ready(session, wait, false).await?;
        match lookup {
            Some((content, get)) => get.look_up(session, &client, round.uid.into(), content).await,
            None => show_ready(session, &round),
        }
    }
}
