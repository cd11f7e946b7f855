//! Readers that keep checking keys: with deadlines, over slow links, beside a paused mirror, at a URL, in many lists, and through
//! the agent.
//!
//! All readers verify their lists, and every verdict is compared with the truth.

mod agent;
mod checks;
mod fetches;
mod spoiling;
mod urls;
mod waiting;

use anyhow::Result;
use serde_json::json;
use silhouette_report::report::Report;

use crate::{public_list::PublicList, rounds::configuration, signed_list::SERIES};

pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    let list = PublicList::start().await?;
    list.publisher.publish_in(SERIES, checks::LISTED).await?;
    let mut mirrors = Vec::new();
    for name in ["first", "second", "third"] {
        let open = configuration().set("retrieval.public_downloads", json!([SERIES]));
        mirrors.push(list.start_mirror(name, open).await?);
    }
    waiting::measure_deadlines(report, &list, &mirrors[0]).await?;
    waiting::measure_slow_uplink(report, &list, &mirrors[0]).await?;
    waiting::measure_paused_mirror(report, &list, &mut mirrors).await?;
    drop(mirrors);
    urls::measure_cost(report, &list).await?;
    urls::measure_paused_address(report).await?;
    spoiling::measure(report, &list).await?;

    fetches::measure(report, &list.publisher).await?;
    agent::measure_processor_time(report, &list).await?;
    agent::measure_memory(report, &list).await?;
    list.publisher.cluster.passed();
    Ok(())
}
