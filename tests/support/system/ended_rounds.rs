//! Ends many rounds quickly.

use std::ops::Range;

use futures::{TryStreamExt as _, stream};
use silhouette_client::{Client, Error, RoundSpec};

/// The number of calls that are under way at a time, so that they share their commits.
pub const AT_ONCE: usize = 48;

/// The name of a round, with a length that is usual for a step of a computation.
pub fn name(number: u64) -> String {
    format!("team/run-7/step-{number}")
}

/// A round that needs little memory.
pub fn small_spec() -> RoundSpec {
    RoundSpec::for_workers(1).max_pairs(1).plain()
}

/// Starts the round with this number, and deletes it.
pub async fn end_round(client: &Client, number: u64) -> Result<(), Error> {
    let round = client.start_round(name(number), &small_spec()).await?;
    client.delete_round(round.uid).await
}

pub async fn end_rounds(client: &Client, numbers: Range<u64>) -> Result<(), Error> {
    stream::iter(numbers.map(Ok)).try_for_each_concurrent(AT_ONCE, |number| end_round(client, number)).await
}
