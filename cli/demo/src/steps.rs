//! Describes the cryptographic steps of a round, with the dimensions that its nodes report.

use std::time::{Duration, Instant};

use anyhow::Result;
use silhouette_client::{Client, RoundUid};

use super::narration::{Narration, kilobytes};

/// Follows a round from its last publication until it can be queried. Returns the time from `begun` to Ready.
pub(super) async fn wait_until_ready(
    client: &Client,
    round: RoundUid,
    begun: Instant,
    narration: Narration,
) -> Result<Duration> {
    narration.say("OKVS: the round is sealed, and each node encodes its pairs as an oblivious key-value store");
    client.wait(round).await?;
    let to_ready = begun.elapsed();
    narration.say(&format!(
        "OKVS: a majority has made the same table, so the round is Ready {:.2} s after the first publication",
        to_ready.as_secs_f64()
    ));

    let shape = client.shape(round).await?;
    narration.say(&format!(
        "OKVS: the table has no keys, but {} rows ({}) with room for {} pairs; a key selects rows from a band of {}",
        u64::from(shape.shards()) * u64::from(shape.rows_per_shard()),
        kilobytes(shape.encoding_bytes()),
        shape.capacity(),
        shape.band_width()
    ));
    narration.say(&format!(
        "PIR: each client fetches a hint ({}), then encrypts a selection of rows ({}) for each key",
        kilobytes(shape.hint_bytes()),
        kilobytes(shape.query_bytes())
    ));
    narration.say(&format!(
        "PIR: a node multiplies each query with the whole table, and only the client can decrypt the answer ({} bytes)",
        shape.answer_bytes()
    ));
    Ok(to_ready)
}
