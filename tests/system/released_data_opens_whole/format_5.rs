//! The data of 0.5: hashed lists of every kind, and what killed publishers and graph workers left behind.

use std::{collections::BTreeMap, fs};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;
use serde_json::Value;
use silhouette_client::{
    Client, Mode, Series,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::needs;
use silhouette_tests::system::next_seed;

use super::{NAMED_WORKERS, Opened, UNPACKER, text_pairs};

/// The spare list of its series, and the only list with the second signer.
const SPARE: &str = "signed-domain/2";

/// The hashed lists that readers get.
const IN_SERVICE: [&str; 9] = [
    "signed-domain/3",
    "unsigned-domain/1",
    "signed-host/1",
    "unsigned-host/1",
    "signed-hex/1",
    "unsigned-hex/1",
    "signed-text/1",
    "unsigned-text/1",
    "in-parts/3",
];

/// What `verdicts.json` has for a key that is listed.
#[derive(Deserialize)]
struct Hit {
    matched: String,
    value: Value,
}

impl Hit {
    fn bytes(&self) -> Option<Vec<u8>> {
        let number = self.value.as_f64().map(|number| number.to_le_bytes().into());
        number.or_else(|| self.value.as_str().map(Vec::from))
    }
}

impl Opened {
    /// The series of a list, which verifies that list's signer if it has one.
    fn series_of(&self, client: &Client, id: &str) -> Result<Series> {
        let series = client.series(id.split_once('/').context("a list has a number")?.0);
        if id.starts_with("unsigned") {
            return Ok(series);
        }
        let key = fs::read_to_string(self.files.join(if id == SPARE { "second.pub" } else { "first.pub" }))?;
        Ok(series.verified_by([key.trim().parse()?])?)
    }

    /// Checks that each node serves this list, with the verdicts that 0.5 gave.
    async fn serves(&self, id: &str) -> Result<()> {
        let verdicts: BTreeMap<String, BTreeMap<String, Option<Hit>>> =
            serde_json::from_slice(&fs::read(self.files.join("verdicts.json"))?)?;
        let hits = || verdicts[id].values().map(Option::as_ref);
        let matched: Vec<_> = hits().map(|hit| Some(hit?.matched.clone().into_bytes())).collect();
        let values: Vec<_> = hits().map(|hit| hit?.bytes()).collect();
        self.cluster.settled().await?;
        for index in 0..3 {
            let series = self.series_of(&self.cluster.client_of(index)?, id)?;
            for mode in [Mode::Pir, Mode::Download] {
                let found = series.get_many(verdicts[id].keys().cloned()).mode(mode).await?;
                assert_eq!((found.edition.round_id.as_str(), &found.matched), (id, &matched), "by {mode:?}");
                assert_eq!(found.answers.into_values(), values, "{id} by {mode:?}");
            }
        }
        Ok(())
    }

    async fn is_whole(&self) -> Result<()> {
        self.has_the_listed_rounds().await?;
        self.has_retired(&["signed-domain/1", "unsigned-domain/2", "done/agreement-1"]).await?;
        for id in IN_SERVICE {
            self.serves(id).await?;
        }
        let expired = self.series_of(&self.cluster.client()?, "expired/1")?.get("old").await;
        assert_eq!(expired.err().context("an expired list gave a verdict")?.reason(), "LIST_EXPIRED");
        let site = |k: u32, value: String| (format!("site-{k}.example").into_bytes(), value.into_bytes());
        self.has_values("ordinary/1", &(0..100).map(|k| site(k, String::new())).collect()).await?;
        self.has_values("ordinary/2", &(50..150).map(|k| site(k, (k % 7).to_string())).collect()).await?;
        self.has_the_packed_run().await?;
        self.has_spent(NAMED_WORKERS, ["0.75", "0.75"])
    }

    async fn continues_its_series(&self) -> Result<()> {
        let client = self.cluster.client()?;
        client.series("signed-domain").rollback().await?;
        self.serves(SPARE).await?;
        client.series("ordinary").rollback().await?;
        assert_eq!(client.series("ordinary").get("site-50.example").await?, Some(Vec::new()));
        let refused = client.series("unsigned-host").rollback().await;
        ensure!(refused.is_err(), "a round without a manifest counts as a list: {refused:?}");

        // A new list removes what a killed publisher left, and keeps the list of 0.5 as its spare, with all parts.
        for (name, kind, key, kept) in [
            ("unsigned-host", KeyKind::Host, "new.example", &["unsigned-host/1"][..]),
            ("unsigned-hex", KeyKind::Hex, "c0ffee00", &["unsigned-hex/1"]),
            ("in-parts", KeyKind::Hex, "c0ffee00", &["in-parts/1", "in-parts/2", "in-parts/3"]),
        ] {
            let (series, mut list) = (client.series(name), ListBuilder::seeded(kind, next_seed()?)?);
            list.add(key.as_bytes(), b"")?;
            let signer = SigningKey::generate()?;
            series.publish_hashed(list.finish()?).public_key(signer.public_key()).sign_with(signer).await?;
            ensure!(series.get(key).await?.is_some(), "{name} was not replaced");
            assert_eq!(series.rounds().await?.len(), kept.len() + 1, "{name}");
            self.serves(&series.rollback().await?.restored.id).await?;
            assert_eq!(series.rounds().await?.iter().map(|round| round.id.as_str()).collect::<Vec<_>>(), kept);
        }
        Ok(())
    }

    async fn continues_its_open_rounds(&self) -> Result<()> {
        let client = self.cluster.client()?;
        let half = client.get_round("open/half").await?.uid;
        for (worker, numbers) in [("w0", 0..100), ("w1", 100..200), ("w2", 200..300)] {
            let published = client.publish(half, worker, text_pairs("vertex-", numbers, |k| k + 1)).await?;
            assert_eq!(published.already, worker != "w2", "{worker}");
        }
        self.has_values("open/half", &text_pairs("vertex-", 0..300, |k| k + 1)).await?;

        // Both graph workers have paid for their first release, and only north has published it. Neither draws again.
        self.compute_packed_cores("half").await?;
        self.has_spent(NAMED_WORKERS, ["1", "1"])?;
        let drawn = [("block-0-0", [13_i16, -6, -4, 2, -3, 26]), ("block-1-0", [9, -5, 12, -1, 5, 5])];
        let drawn = drawn.map(|(key, values)| (key.into(), values.map(i16::to_le_bytes).concat()));
        self.has_values("half/degrees", &drawn.to_vec()).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_rounds_and_graph_runs_open_and_continue_also_after_a_kill() -> Result<()> {
    needs!(UNPACKER);
    let mut opened = Opened::from_archive("format-5.tar.xz").await?;
    opened.is_whole().await?;
    opened.cluster.restart_all().await?;
    opened.cluster.settled().await?;
    opened.is_whole().await.context("after a kill")?;
    opened.continues_its_series().await?;
    opened.continues_its_open_rounds().await?;
    opened.passed().await
}
