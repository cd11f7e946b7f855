//! Lookups share connections, and the client paces new ones.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_harness::{SlowLink, waiting::TIME_LIMIT};

use super::{Provider, address, check, client_of};

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_of_lookups_by_a_new_client_opens_few_connections() -> Result<()> {
    let provider = Provider::start().await?;
    let link = SlowLink::new(SlowLink::UNLIMITED);
    let client = client_of([link.to(address(provider.node())).await?]).timeout(TIME_LIMIT);
    let series = provider.querying_reader(client)?.deadline(TIME_LIMIT);
    try_join_all((0..300).map(|_| check(&series))).await?;
    // One is enough, unless a busy machine makes the node seem silent.
    ensure!(link.connections() <= 10, "it has opened {} connections", link.connections());
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endpoint_that_marks_its_answers_is_not_reconnected_for_every_lookup() -> Result<()> {
    const LOOKUPS: u64 = 100;
    let mut provider = Provider::start().await?;
    let mirrors = provider.mirrors(1).await?;
    provider.leave_alone(&mirrors).await?;
    let link = SlowLink::new(SlowLink::UNLIMITED);
    let series = provider.querying_reader(client_of([link.to(address(&mirrors[0])).await?]))?;
    for _ in 0..LOOKUPS {
        ensure!(check(&series).await?.edition.possibly_old, "the mark is missing");
    }
    ensure!(link.connections() <= LOOKUPS / 3, "{LOOKUPS} lookups have opened {} connections", link.connections());
    provider.passed();
    Ok(())
}
