//! Data that differs from what the members agreed on is never served. A damaged encoding is repaired, or its round
//! refused; a member whose pairs are not those of the others is fenced, and stays so until it is replaced.

mod encodings;
mod files;
mod pairs;

use anyhow::Result;
use silhouette_client::{Client, RoundSpec, RoundUid};
use silhouette_harness::{
    cluster::Cluster,
    rounds::{Pairs, random_pairs},
    wire,
};
use silhouette_proto::v1;

/// A Ready round that every member has stored, and whose pairs they have destroyed: it cannot be encoded again.
async fn shredded_round(cluster: &Cluster, client: &Client, id: &str, seed: u64) -> Result<(RoundUid, Pairs)> {
    let round = crate::late_members_get_the_encoding::shredded_round(cluster, client, id, seed).await?;
    cluster.settled().await?;
    Ok(round)
}

/// An open round of which the first of two workers has published.
struct HalfPublished {
    uid: RoundUid,
    /// The upload of what was published.
    upload: [u8; 16],
    early: Pairs,
    /// What the second worker is going to publish.
    late: Pairs,
}

async fn half_published(cluster: &Cluster, client: &Client, id: &str, seed: u64) -> Result<HalfPublished> {
    let uid = client.start_round(id, &RoundSpec::for_workers(2)).await?.uid;
    let pairs = random_pairs(&mut fastrand::Rng::with_seed(seed), 80);
    let (early, late) = pairs.split_at(40);
    let (early, late): (Pairs, Pairs) = (early.to_vec(), late.to_vec());
    let upload = [7; 16];
    let messages = silhouette_harness::rounds::messages(&early);
    let stream = vec![
        wire::header(&uid.to_string(), "early", upload),
        wire::chunk(0, messages.clone()),
        wire::commit(1, &messages),
    ];
    let events = cluster.node(cluster.leader().await?).wire()?.stream(stream).await?;
    anyhow::ensure!(
        matches!(events.last(), Some(v1::publish_values_response::Event::Published(_))),
        "it was not published: {events:?}"
    );
    // A follower must have the pairs before a test can damage them.
    cluster.settled().await?;
    Ok(HalfPublished { uid, upload, early, late })
}

impl HalfPublished {
    fn all(&self) -> Pairs {
        self.early.iter().chain(&self.late).cloned().collect()
    }
}
