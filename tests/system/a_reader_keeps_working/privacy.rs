//! A real node sees the same requests whatever the keys are, from the library and from an agent.
//!
//! On a busy machine, a client may repeat a call or split its queries differently. So these tests compare what neither changes: the
//! distinct requests. The client's own tests compare every call and its time, in a simulated network.

use anyhow::{Result, bail, ensure};
use serde_json::json;
use silhouette_client::lists::Verdict;
use silhouette_harness::{Agent, agent, probe};
use silhouette_tests::system::recording::{RecordingRelay, Seen};

use super::{ENTRIES, Provider, SERIES, client_of, hash};

/// How many checks an experiment makes with each key, so that a leak shows even if it occurs only now and then.
const CHECKS: usize = 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Key {
    Listed,
    Unlisted,
    NotHexadecimal,
    TooShort,
}

impl Key {
    const ALL: [Self; 4] = [Self::Listed, Self::Unlisted, Self::NotHexadecimal, Self::TooShort];

    fn text(self) -> String {
        match self {
            Self::Listed => hash(0),
            Self::Unlisted => hash(ENTRIES),
            Self::NotHexadecimal => "correct horse battery staple".to_owned(),
            Self::TooShort => "123456".to_owned(),
        }
    }
}

/// Runs an experiment once with each kind of key, and fails unless servers see the same in all.
async fn is_same_for_all_keys(experiment: impl AsyncFn(Key) -> Result<Seen>) -> Result<Seen> {
    let mut seen = Vec::new();
    for key in Key::ALL {
        seen.push(experiment(key).await?);
    }
    ensure!(seen.iter().all(|other| *other == seen[0]), "for {:?}, servers see {seen:#?}", Key::ALL);
    Ok(seen.remove(0))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_key_gets_its_own_verdict_from_the_same_requests() -> Result<()> {
    let provider = Provider::start().await?;
    let seen = is_same_for_all_keys(async |key| {
        let relay = RecordingRelay::to(provider.node()).await?;
        let series = provider.querying_reader(client_of([relay.endpoint()]))?;
        for _ in 0..CHECKS {
            match (key, &series.check([key.text()]).await?.verdicts[0]) {
                (Key::Listed, Verdict::Listed(_))
                | (Key::Unlisted, Verdict::Unlisted)
                | (Key::NotHexadecimal | Key::TooShort, Verdict::Invalid(_)) => {}
                (_, verdict) => bail!("{key:?} got {verdict:?}"),
            }
        }
        Seen::at(&relay)
    })
    .await?;
    ensure!(seen.query_count() == CHECKS, "{seen:?}");
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn at_a_url_an_overdue_query_is_repeated_with_the_same_bytes() -> Result<()> {
    let provider = Provider::start().await?;
    let relay = RecordingRelay::to(provider.node()).await?;
    let series = provider.querying_reader(client_of([relay.url()]))?;
    relay.hold("Query");
    let release_after_a_repetition = async { relay.has_received(2, "Query").await.map(|()| relay.release()) };
    // Further answers refill the budget, in case a busy machine has used it up.
    let earn_budget = async {
        while relay.count("Query") < 2 {
            series.newest().await?;
        }
        Ok(())
    };
    tokio::try_join!(super::check(&series), release_after_a_repetition, earn_budget)?;
    let mut queries = relay.take_calls();
    queries.retain(|call| call.method == "Query");
    queries.dedup();
    ensure!(queries.len() == 1, "the repetition has other bytes");
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_hides_the_number_of_keys_with_exactly() -> Result<()> {
    const EXACTLY: usize = 3;
    let provider = Provider::start().await?;
    let flags = [SERIES, "--public-key", &provider.key.public_key().to_string(), "--refresh=1h", "--deadline=20s"];
    let seen = is_same_for_all_keys(async |key| {
        let relay = RecordingRelay::to(provider.node()).await?;
        let agent = Agent::start(&[relay.url()], &flags).await?;
        agent.ready().await?;
        let body = json!({ "keys": vec![key.text(); EXACTLY - key as usize], "exactly": EXACTLY }).to_string();
        let head = format!("POST /v1/lists/{SERIES}/check HTTP/1.1\r\nHost: localhost\r\nConnection: close");
        let request =
            format!("{head}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        for _ in 0..CHECKS {
            let response = probe::exchange(agent.address(), &request).await?;
            ensure!(response.is_ok(), "{}", response.body);
        }
        Seen::at(&relay)
    })
    .await?;
    ensure!(seen.query_count() >= EXACTLY * CHECKS, "{seen:?}");
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_sends_the_same_requests_for_all_keys_and_none_for_a_copy() -> Result<()> {
    let provider = Provider::start().await?;
    let public_key = provider.key.public_key().to_string();
    for series in [&[SERIES][..], &["--copy", SERIES]] {
        let seen = is_same_for_all_keys(async |key| {
            let relay = RecordingRelay::to(provider.node()).await?;
            let flags = ["--public-key", &public_key, "--no-discovery", "--refresh", "1h", "--deadline", "20s"];
            let agent = Agent::start(&[relay.endpoint()], &[series, &flags].concat()).await?;
            agent.ready().await?;
            relay.take_calls();
            for _ in 0..CHECKS {
                match (key, &agent.check(SERIES, &[key.text()]).await??.verdicts[0]) {
                    (Key::Listed, agent::Verdict::Listed { .. })
                    | (Key::Unlisted, agent::Verdict::Unlisted)
                    | (Key::NotHexadecimal | Key::TooShort, agent::Verdict::Invalid) => {}
                    (_, verdict) => bail!("{key:?} got {verdict:?}"),
                }
            }
            Seen::at(&relay)
        })
        .await?;
        // Queries would be missing if the agent remembered verdicts.
        let is_right = if series == [SERIES] { seen.query_count() == CHECKS } else { seen == Seen::default() };
        ensure!(is_right, "{series:?}: {seen:?}");
    }
    provider.passed();
    Ok(())
}
