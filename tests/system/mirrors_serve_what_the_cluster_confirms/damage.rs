//! A mirror notices that its memory has changed, and copies the round again.

use std::time::Duration;

use anyhow::{Context as _, Result};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    needs,
    needs::Need,
    rounds::{check_answers, published},
};
use silhouette_proto::v1::GetHintRequest;
use silhouette_tests::system::damage::flip_bit_in_memory;

use super::{client_of, configuration, ready_mirror};

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_has_changed_in_a_mirrors_memory_is_copied_again() -> Result<()> {
    needs!(Need::Root);
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (uid, pairs) = published(&cluster, "levels-1", &RoundSpec::for_workers(1), 1).await?;
    let often = configuration().time("encoding.rehash_interval", Duration::from_secs(1));
    let mut mirror = ready_mirror(&cluster, "mirror", often).await?;

    let encoding_digest = cluster.client()?.shape(uid).await?.encoding_digest().as_bytes().to_vec().into();
    let request = GetHintRequest { round_uid: uid.to_string(), encoding_digest, ..Default::default() };
    let mut parts = cluster.node(0).wire()?.retrieval.get_hint(request).await?.into_inner();
    let hint = parts.message().await?.context("the hint is empty")?.part;
    flip_bit_in_memory(&mut mirror, &hint[hint.len() / 2..][..32])?;

    mirror.logs("a round has changed in memory").await?;
    check_answers(&client_of(&mirror)?, uid, &pairs, Mode::Pir).await?;
    cluster.passed();
    Ok(())
}
