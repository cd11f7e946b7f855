//! The data of 0.9: rounds with default flags, ended rounds, a recovered cluster, and a recovery that was cut short.

use std::{collections::BTreeMap, fs};

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::Value;
use silhouette_client::{Phase, ValueType};
use silhouette_harness::{configuration::Configuration, needs, rounds::Pairs, waiting::eventually};
use silhouette_proto::{LATEST_VERSION, v1};

use super::{Opened, UNPACKER, text_pairs};

const ARCHIVE: &str = "format-9.tar.xz";

/// The id that the recovery has chosen.
const RECOVERED: &str = "recovered-275bf217476e6159";

/// The bytes that were published for a value of `values.json`.
fn bytes(value: &Value, value_type: Option<ValueType>) -> Option<Vec<u8>> {
    Some(match value_type {
        Some(ValueType::U64) => value.as_u64()?.to_le_bytes().into(),
        Some(ValueType::I64) => value.as_i64()?.to_le_bytes().into(),
        Some(ValueType::F64) => value.as_f64()?.to_le_bytes().into(),
        // The publisher put a space after each separator.
        Some(ValueType::Json) => value.to_string().replace(':', ": ").replace(',', ", ").into(),
        _ if value.is_string() => value.as_str()?.into(),
        _ => STANDARD.decode(value["base64"].as_str()?).ok()?,
    })
}

fn voters(configuration: &v1::Configuration) -> Vec<u64> {
    let voters = configuration.members.iter().filter(|member| member.state() == v1::MemberState::Voter);
    voters.map(|member| member.member_id).collect()
}

/// Checks that `values.json` lists this many rounds, and that each has those pairs.
async fn has_the_listed_values(opened: &Opened, count: usize) -> Result<()> {
    let rounds: BTreeMap<String, BTreeMap<String, Value>> =
        serde_json::from_slice(&fs::read(opened.files.join("values.json"))?)?;
    assert_eq!(rounds.len(), count);
    for (id, values) in rounds {
        let value_type = opened.cluster.client()?.get_round(id.as_str()).await?.spec.value_type;
        let pairs = values.into_iter().map(|(key, value)| Some((key.into_bytes(), bytes(&value, value_type)?)));
        let pairs: Option<Pairs> = pairs.collect();
        opened.has_values(&id, &pairs.with_context(|| format!("{id} has values of another type"))?).await?;
    }
    Ok(())
}

/// Completes a round in which w0 has published the even vertices. Repeating that changes nothing.
async fn completes_half(opened: &Opened, id: &str) -> Result<()> {
    let (client, pairs) = (opened.cluster.client()?, text_pairs("vertex-", 0..100, |k| k + 1));
    let uid = client.get_round(id).await?.uid;
    for worker in 0..2 {
        let own: Pairs = pairs.iter().skip(worker).step_by(2).cloned().collect();
        let published = client.publish(uid, format!("w{worker}"), own).await?;
        assert_eq!(published.already, worker == 0, "worker {worker}");
    }
    opened.has_values(id, &pairs).await
}

#[tokio::test(flavor = "multi_thread")]
async fn rounds_with_default_flags_open_and_continue_at_the_latest_version() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive(ARCHIVE).await?;
    opened.cluster.control().run(&["cluster", "upgrade", "--yes"]).await?.succeeded()?;
    opened.cluster.reaches_version(LATEST_VERSION).await?;
    opened.has_the_listed_rounds().await?;
    // Only one node had the files of two of these rounds.
    has_the_listed_values(&opened, 8).await?;
    opened.has_retired(&["ended/deleted", "ended/open", "ended/expired"]).await?;
    completes_half(&opened, "open/half").await?;
    opened.passed().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovered_cluster_keeps_its_id_its_members_and_its_rounds() -> Result<()> {
    needs!(UNPACKER);
    let mut opened = Opened::unpack(ARCHIVE, Configuration::short_times()).await?;
    opened.files.push("recovered");
    (0..3).try_for_each(|index| opened.replace_data(index, opened.cluster.node(index).name()))?;
    opened.start().await?;
    let configuration = opened.cluster.node(0).wire()?.configuration().await?;
    assert_eq!((configuration.cluster_id.as_str(), voters(&configuration)), (RECOVERED, vec![3, 4, 5]));
    opened.has_the_listed_rounds().await?;
    has_the_listed_values(&opened, 2).await?;
    opened.has_retired(&["gone"]).await?;
    completes_half(&opened, "half").await?;
    opened.passed().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_survivor_that_was_killed_during_its_recovery_completes_it() -> Result<()> {
    needs!(UNPACKER);
    let mut opened = Opened::unpack(ARCHIVE, Configuration::short_times()).await?;
    opened.replace_data(0, "recovering")?;
    opened.cluster.node_mut(0).start().await?;
    eventually("the survivor is the only voter of the new cluster", async || {
        let configuration = opened.cluster.node(0).wire()?.configuration().await?;
        ensure!(configuration.cluster_id == RECOVERED && voters(&configuration) == [3], "{configuration:?}");
        ensure!(!opened.cluster.node(0).data().join("recovery.json").exists(), "it keeps its intent");
        Ok(())
    })
    .await?;
    opened.has_rounds(&[("before", Phase::Ready), ("half", Phase::Open)]).await?;
    let before = (0..100_u64).map(|k| (format!("k{k}").into_bytes(), k.to_le_bytes().to_vec()));
    opened.has_values("before", &before.collect()).await?;
    completes_half(&opened, "half").await?;
    opened.cluster.passed();
    Ok(())
}
