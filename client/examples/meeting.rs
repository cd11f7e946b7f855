//! Two workers of a run halve the distance between their numbers in each step.

use silhouette_client::{Client, Error, RoundSpec, RunSpec};

async fn work(client: &Client, [me, other]: [&str; 2], mut number: f64) -> Result<f64, Error> {
    let spec = RunSpec::new(RoundSpec::for_named_workers(["w0", "w1"]).values_of(8));
    let run = client.join_run("meeting/1", me, &spec).await?;
    for step in 1..=20 {
        let round = run.publish(step, [(me, number.to_le_bytes())]).await?.step.round;
        let theirs = client.get(round.uid, other).await?.and_then(|value| value.try_into().ok());
        number = 0.75 * number + 0.25 * theirs.map_or(number, f64::from_le_bytes);
    }
    run.finish().await?;
    Ok(number)
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let client = Client::builder().endpoint("127.0.0.1:7601").build()?;
    let (first, second) = tokio::try_join!(work(&client, ["w0", "w1"], 0.0), work(&client, ["w1", "w0"], 6.0))?;
    println!("{first:.2} and {second:.2}");
    Ok(())
}
