//! If all parts answer one query, no outcome shows which part has the key.

use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message as _;
use silhouette_client::{Client, Mode, lists::SigningKey};
use silhouette_harness::{cluster::Cluster, configuration::Configuration};
use silhouette_proto::v1::{Manifest, ManifestEnvelope, QueryRequest, QueryResponse};
use silhouette_tests::system::{
    alteration::Alteration,
    relay::{Interference, Relay},
};

use super::{Liar, Publisher, changing};
use crate::a_list_is_published_in_parts::{keys_with, set_round_limit};

/// A signed list in parts.
struct List {
    publisher: Publisher,
    parts: usize,
    /// For each part, a key that is listed in it, and one that would be.
    keys: Vec<String>,
}

impl List {
    async fn publish() -> Result<Self> {
        let (cluster, key) = (Cluster::of(1, Configuration::short_times()).await?, SigningKey::generate()?);
        set_round_limit(&cluster, 20_000).await?;
        let series = cluster.client()?.series("blocklist");
        let uid = series.publish_hashed(keys_with("1")?).sign_with(key.clone()).await?.round.uid;
        let envelope = ManifestEnvelope::decode(cluster.node(0).wire()?.round(&uid.to_string()).await?.manifest)?;
        let Manifest { key_salt, parts, .. } = Manifest::decode(envelope.manifest)?;
        let (salt, parts) = (key_salt[..].try_into()?, parts.len());
        let part_of = |key: &String| usize::from(blake3::keyed_hash(&salt, key.as_bytes()).as_bytes()[0]) * parts / 256;
        let mut keys = BTreeMap::new();
        for prefix in ["key", "absent"] {
            keys.extend((0..500).map(|number| format!("{prefix}-{number}")).map(|key| ((part_of(&key), prefix), key)));
        }
        ensure!(parts > 2 && keys.len() == 2 * parts, "{keys:?}");
        Ok(Self { publisher: Publisher { cluster, key }, parts, keys: keys.into_values().collect() })
    }

    /// Looks up each key behind a relay that forges all answers. Returns whether the lookups succeed, and fails if a verdict
    /// is wrong, if a secret has served two queries, or if the error or the number of calls differs between keys.
    async fn survives(&self, forge: impl Fn(Bytes) -> Bytes + Send + 'static) -> Result<bool> {
        let queries = Arc::default();
        let overlapped = Arc::default();
        let forger = Forger { forge, queries: Arc::clone(&queries), in_flight: 0, overlapped: Arc::clone(&overlapped) };
        let relay = Relay::start(&self.publisher.cluster.endpoints()[0], forger).await?;
        let client = Client::builder()
            .endpoint(relay.endpoint())
            .discover_members(false)
            .attempt_timeout(Duration::from_mins(1));
        let (series, mut outcomes) = (self.publisher.reader(&client.build()?)?, Vec::new());
        for key in &self.keys {
            let found = series.get_many([key.as_str()]).mode(Mode::Pir).await;
            if let Ok(found) = &found {
                let value = key.starts_with("key").then(|| b"1".to_vec());
                ensure!(found.edition.verified && found.answers.values() == [value], "{key} has a wrong verdict");
            }
            let sent = mem::take(&mut *queries.lock());
            ensure!(sent.values().all(|query| Some(query) == sent.values().next()), "{key} took different queries");
            // Each error ends with the id of its request.
            let error = found.err().map(|error| error.to_string().split(" (request ").take(1).collect::<String>());
            outcomes.push((error, sent.into_keys().collect::<Vec<_>>()));
        }
        ensure!(!*overlapped.lock(), "one key took several calls at once");
        outcomes.dedup();
        ensure!(outcomes.len() == 1, "the outcome depends on the key: {outcomes:?}");
        Ok(outcomes[0].0.is_none())
    }

    /// The same, for a change of the decoded response. Calls about a single part get the truth.
    async fn survives_change(&self, change: impl Fn(&mut QueryResponse) + Send + 'static) -> Result<bool> {
        self.survives(move |message| {
            let mut response = QueryResponse::decode(message).expect("a node sent it");
            if !response.further_parts.is_empty() {
                change(&mut response);
            }
            response.encode_to_vec().into()
        })
        .await
    }
}

/// Replaces every response to a query.
struct Forger<F> {
    forge: F,
    /// The last query of the calls that begin with each round.
    queries: Arc<Mutex<BTreeMap<String, Bytes>>>,
    in_flight: usize,
    overlapped: Arc<Mutex<bool>>,
}

impl<F: Fn(Bytes) -> Bytes + Send + 'static> Interference for Forger<F> {
    fn observe(&mut self, method: &str, request: &Bytes) {
        if method == "Query" {
            // The message follows its length.
            let request = QueryRequest::decode(request.slice(5..)).expect("our client sent it");
            self.queries.lock().insert(request.round_uid, request.query);
            self.in_flight += 1;
            *self.overlapped.lock() |= self.in_flight > 1;
        }
    }

    fn replace(&mut self, method: &str, message: Bytes) -> Bytes {
        if method != "Query" {
            return message;
        }
        self.in_flight -= 1;
        (self.forge)(message)
    }
}

fn answer_of(response: &mut QueryResponse, part: usize) -> &mut Bytes {
    part.checked_sub(1).map_or(&mut response.answer, |further| &mut response.further_parts[further].answers[0])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_answer_of_any_part_fails_the_keys_of_all_parts_alike() -> Result<()> {
    let list = List::publish().await?;
    let parts = list.parts;
    ensure!(list.survives_change(|_| ()).await?);
    for part in 0..parts {
        let damage = move |response: &mut QueryResponse| {
            let mut answer = answer_of(response, part).to_vec();
            let middle = answer.len() / 2;
            answer[middle..middle + 8].iter_mut().for_each(|byte| *byte = !*byte);
            *answer_of(response, part) = answer.into();
        };
        let drop = move |response: &mut QueryResponse| answer_of(response, part).clear();
        let take_from_next = move |response: &mut QueryResponse| {
            *answer_of(response, part) = answer_of(response, (part + 1) % parts).clone();
        };
        ensure!(!list.survives_change(damage).await?, "part {part} is not checked");
        ensure!(!list.survives_change(drop).await?, "part {part} is not needed");
        ensure!(!list.survives_change(take_from_next).await?, "part {part} can be replaced");
    }
    ensure!(!list.survives_change(|response| response.further_parts.swap(0, 1)).await?);
    list.publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_altered_field_of_a_shared_response_shows_the_part() -> Result<()> {
    let list = List::publish().await?;
    let of_parts = |alteration: &Alteration| alteration.to_string().contains(".further_parts");
    let alterations: Vec<_> = Alteration::all_of("QueryResponse").into_iter().filter(of_parts).collect();
    ensure!(!alterations.is_empty());
    for alteration in alterations {
        let name = alteration.to_string();
        ensure!(!list.survives(move |message| alteration.apply(message)).await?, "{name} was not refused");
    }
    list.publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_response_that_answers_only_the_first_part_is_refused_for_every_key() -> Result<()> {
    let list = List::publish().await?;
    ensure!(!list.survives_change(|response| response.further_parts.clear()).await?);
    list.publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_warns_if_a_part_has_another_seed() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    set_round_limit(&cluster, 20_000).await?;
    // The publisher of an unsigned list believes the description, as if the first part had been sealed again.
    let change = changing("GetShape", "shape.hash_seed")?;
    let liar = Liar { method: "GetShape", forge: move |message| change.apply(message), lies_left: 1 };
    let relay = Relay::start(&cluster.endpoints()[0], liar).await?;
    let client = relay.client()?;
    let published = client.series("blocklist").publish_hashed(keys_with("1")?).await?;
    let (cost, warnings) = (published.cost.context("it states no cost")?, client.take_warnings());
    ensure!(warnings.iter().any(|warning| warning.contains("a query for each")), "{warnings:?}");
    ensure!(cost.query_bytes == cost.parts as u64 * client.shape(published.round.uid).await?.query_bytes(), "{cost:?}");
    cluster.passed();
    Ok(())
}
