//! Two workers each hold a partition of a graph. In one step, each worker publishes the levels of its vertices,
//! waits for the other, and looks up the levels of neighbours, without any node learning which.

use silhouette_client::{Client, Error, RoundSpec};

/// At least as many as any worker's neighbours. All workers look up this many keys, so nodes cannot count neighbours.
const LOOKUPS: u32 = 4;

/// One step, as one worker makes it.
async fn step(
    client: &Client,
    worker: &str,
    levels: &[(&str, u64)],
    neighbours: &[&str],
) -> Result<Vec<Option<u64>>, Error> {
    // Keys and values are bytes. Publishing the same pairs again changes nothing, so a worker may crash and start over.
    let pairs = levels.iter().map(|(vertex, level)| (*vertex, level.to_le_bytes()));

    // Starts the round unless another worker has, publishes, and waits for all workers.
    let round = client.exchange("levels-1", &RoundSpec::for_workers(2).values_of(8), worker, pairs).await?;

    let answers = client.get_many(round.uid, neighbours.iter().copied()).exactly(LOOKUPS).await?;
    let level = |value: &Vec<u8>| value.as_slice().try_into().map(u64::from_le_bytes).ok();
    Ok(answers.values().iter().map(|value| value.as_ref().and_then(level)).collect())
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let client = Client::builder().endpoint("127.0.0.1:7601").build()?;
    let (first, second) = tokio::try_join!(
        step(&client, "w0", &[("vertex-1", 3), ("vertex-2", 2)], &["vertex-3"]),
        step(&client, "w1", &[("vertex-3", 5)], &["vertex-1", "vertex-4"]),
    )?;
    println!("w0 reads {first:?}, w1 reads {second:?}");
    Ok(())
}
