//! Publishes or looks up pairs that are written in hexadecimal, one per line: `copy_pairs ENDPOINT publish|get ROUND`.
//!
//! The Python package's tests use it to compare the Rust library with the other interfaces.

use std::{env, error::Error, io};

use silhouette_client::Client;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    let [endpoint, action, round] = &arguments[..] else {
        return Err("give an endpoint, an action and a round".into());
    };
    let mut pairs = Vec::new();
    for line in io::stdin().lines() {
        let line = line?;
        let (key, value) = line.split_once(' ').unwrap_or((&line, ""));
        pairs.push((hex::decode(key)?, hex::decode(value)?));
    }

    let client = Client::builder().endpoint(endpoint).build()?;
    if action == "publish" {
        client.publish(client.get_round(round.as_str()).await?.uid, "rust", pairs).await?;
    } else {
        for value in client.get_many(round.as_str(), pairs.into_iter().map(|(key, _)| key)).await?.into_values() {
            println!("{}", hex::encode(value.ok_or("a key is absent")?));
        }
    }
    Ok(())
}
