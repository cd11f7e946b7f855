//! A series: a signed blocklist of domains is replaced under its name, and a new client checks one URL in each list.

use std::{ops::Range, time::Instant};

use anyhow::{Result, bail, ensure};
use silhouette_client::{
    Mode, Reason, SeriesAnswers,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::cluster::Cluster;

use super::{
    lookups::compare,
    narration::{Narration, Row, kilobytes},
};

const SERIES: &str = "blocklist";
/// The sites on each day's list.
const DAYS: [(&str, Range<u32>); 2] = [("Monday", 0..50_000), ("Tuesday", 1_000..51_000)];
/// A site that only Monday's list has.
const VISITED: u32 = 7;

fn site(number: u32) -> String {
    format!("site-{number}.example")
}

pub(super) async fn run(cluster: &Cluster, narration: Narration) -> Result<Vec<Row>> {
    Narration::title("a series: a signed blocklist that is replaced every day");
    let (series, key, mut rows) = (cluster.client()?.series(SERIES), SigningKey::generate()?, Vec::new());
    let url = format!("https://WWW.Site-{VISITED}.example/login");
    for (day, sites) in DAYS {
        let is_listed = sites.contains(&VISITED);
        let mut list = ListBuilder::new(KeyKind::Domain)?;
        for number in sites {
            list.add(site(number).as_bytes(), b"")?;
        }
        let begun = Instant::now();
        let published = series.publish_hashed(list.finish()?).sign_with(key.clone()).await?;
        let (to_ready, round) = (begun.elapsed(), published.round.id);
        narration.say(&format!("{day}'s list of {} domains is signed, and in service as {round}", published.pairs));
        // The slowest node serves the previous list until it has encoded this one.
        cluster.settled().await?;

        let reader = cluster.client()?.series(SERIES).verified_by([key.public_key()])?;
        let SeriesAnswers { edition, answers, matched, .. } = reader.get_many([url.as_str()]).mode(Mode::Pir).await?;
        ensure!(edition.round_id == round, "readers get {}", edition.round_id);
        ensure!(edition.verified, "the signature of {round} was not checked");
        ensure!(matched == [is_listed.then(|| site(VISITED).into_bytes())], "{url} matches the wrong entry of {round}");
        let tally = compare(&answers, Mode::Pir, &[is_listed.then_some(&Vec::new())])?;
        let verdict = if is_listed { format!("listed under {}", site(VISITED)) } else { "not listed".to_owned() };
        narration.say(&format!("a new client checks the signature, and learns that {url} is {verdict}"));
        narration.say(&format!("PIR: that took {}, none of which reveals the URL", kilobytes(tally.bytes)));
        rows.push(Row { round, pairs: published.pairs, to_ready, tally });
    }

    let stranger = cluster.client()?.series(SERIES).verified_by([SigningKey::generate()?.public_key()])?;
    match stranger.get(url).await {
        Err(error) if error.known_reason() == Some(Reason::ListNotSigned) => {
            narration
                .say(&format!("a client with another public key gets no verdict, but the error {}", error.reason()));
        }
        other => bail!("a client with another public key got {other:?}"),
    }
    Ok(rows)
}
