//! What the agent costs: its processor time beside the Rust client's, and its memory while lists come and go.

use std::{ops::Range, process, time::Duration};

use anyhow::{Result, ensure};
use silhouette_client::{Mode, Series};
use silhouette_harness::{
    agent::{Agent, Verdict},
    waiting::eventually,
};
use silhouette_report::{
    parts::AGENT,
    report::{Bound, Report, Row},
};
use tokio::{runtime, task::spawn_blocking, time::sleep};

use super::checks::{LISTED, check};
use crate::{
    agent_connection::AgentConnection,
    public_list::PublicList,
    rounds::medians_in_turns,
    signed_list::{SERIES, key},
    usage::cpu_seconds,
};

/// The series whose list is replaced again and again.
const REPLACED: &str = "replaced";

pub(super) const TURNS: usize = 7;
/// They take about a second of processor time, which is counted in steps of 10 ms.
const KEYS_PER_TURN: u32 = 500;

/// Both sides query the same node for one key after another.
pub(super) async fn measure_processor_time(report: &mut Report, list: &PublicList) -> Result<()> {
    let agent = list.start_agent(&[SERIES]).await?;
    let [ours, client] = medians_in_turns(TURNS, async |which, _| {
        if which == 0 {
            turn_of_agent(&agent).await
        } else {
            turn_of_client(list.publisher.verified(&list.publisher.cluster.client()?)?).await
        }
    })
    .await?;
    let row = Row::new(AGENT, "processor time per queried key", "ms", ours);
    report.add(row.beside("the Rust client", client).ratio_target(Bound::AtMost(1.3)))
}

async fn turn_of_agent(agent: &Agent) -> Result<f64> {
    let mut connection = AgentConnection::to(agent).await?;
    milliseconds_per_key(agent.id(), async || connection.check_random_key(&LISTED).await).await
}

/// The client is at its best on a runtime with one thread, where its tasks wake no other threads. This process does nothing
/// else meanwhile.
pub(super) async fn turn_of_client(unused_reader: Series) -> Result<f64> {
    let turn = move || {
        runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let reader = unused_reader.mode(Mode::Pir);
            milliseconds_per_key(process::id(), async || check(&reader, &LISTED, 1).await.map(drop)).await
        })
    };
    spawn_blocking(turn).await?
}

/// The mean processor time that a check takes this process. The first check does not count, since it may connect and fetch the
/// hint.
async fn milliseconds_per_key(process: u32, mut check_key: impl AsyncFnMut() -> Result<()>) -> Result<f64> {
    check_key().await?;
    let before = cpu_seconds(process)?;
    for _ in 0..KEYS_PER_TURN {
        check_key().await?;
    }
    Ok((cpu_seconds(process)? - before) / f64::from(KEYS_PER_TURN) * 1e3)
}

/// One agent queries a series and another keeps a copy of it. Both answer from each list before it is replaced.
pub(super) async fn measure_memory(report: &mut Report, list: &PublicList) -> Result<()> {
    const FEW: u64 = 5;
    const MANY: u64 = 200;
    /// The time for an agent to let go of the previous list.
    const SETTLING: Duration = Duration::from_secs(1);
    list.publisher.publish_in(REPLACED, numbers(0)).await?;
    let agents = [
        ("while it queries", list.start_agent(&[REPLACED]).await?),
        ("with `--copy`", list.start_agent(&["--copy", REPLACED, "--refresh", "50ms"]).await?),
    ];
    let mut mebibytes = [Vec::new(), Vec::new()];
    for replacement in 1..=MANY {
        let list_number = list.publisher.publish_in(REPLACED, numbers(replacement)).await?;
        for (_, agent) in &agents {
            await_list(agent, list_number, numbers(replacement)).await?;
        }
        if [FEW, MANY].contains(&replacement) {
            sleep(SETTLING).await;
            for ((_, agent), samples) in agents.iter().zip(&mut mebibytes) {
                samples.push(agent.process().memory()?.resident as f64 / f64::from(1 << 20));
            }
        }
    }
    for ((how, _), samples) in agents.iter().zip(mebibytes) {
        let row = Row::new(AGENT, format!("memory after {MANY} replacements, {how}"), "MiB", samples[1]);
        report.add(row.beside(&format!("after {FEW}"), samples[0]).ratio_guard(Bound::AtMost(1.2)))?;
    }
    Ok(())
}

/// The numbers whose hashes the list has after this many replacements. Its download takes about a megabyte, and its prepared
/// hint about a tenth of that, so an agent that kept either would grow by far more than a fifth.
const fn numbers(replacements: u64) -> Range<u64> {
    const KEYS: u64 = 50_000;
    replacements * KEYS..(replacements + 1) * KEYS
}

/// Waits until the agent answers from this list, and checks a key of it and one of the previous list.
async fn await_list(agent: &Agent, list_number: u64, listed: Range<u64>) -> Result<()> {
    let verdicts = eventually("the agent reads the new list", async || {
        let checked = agent.check(REPLACED, &[key(listed.start), key(listed.start - 1)]).await??;
        ensure!(checked.number() == list_number, "it reads {}", checked.round_id);
        Ok(checked.verdicts)
    })
    .await?;
    ensure!(matches!(verdicts[..], [Verdict::Listed { .. }, Verdict::Unlisted]), "wrong verdicts: {verdicts:?}");
    Ok(())
}
