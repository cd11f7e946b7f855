//! The faults of a schedule. Their times suit `Configuration::quick_elections`, whose election timeout is half a second.

use std::time::Duration;

use anyhow::Result;
use fastrand::Rng;
use silhouette_harness::cluster::Cluster;
use tokio::{task::JoinSet, time::sleep};

use super::clients::Clients;

/// The longest delay of a link in one direction.
const LONGEST_DELAY_MS: u64 = 100;
/// Delays end after this time. On a busy machine they can add up to the election timeout, and then no leader lasts.
const DELAYS_LAST: Duration = Duration::from_secs(5);
/// Long enough for an election about every other time.
const LONGEST_FAULT_MS: u64 = 1_500;

/// A fault, from its beginning until there is a leader again. All but the last run on links with random delays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Episode {
    /// Random directions of links stand still for a while, and are released one by one.
    HeldLinks,
    /// The syncs of a random node hang for a while.
    HangingDisk,
    /// A random node is killed, and started again.
    Kill,
    /// Leadership is transferred to a random node.
    Transfer,
    /// The leader is paused, cut off, or waits for its disk. Once its successor has started a round, it is asked about that.
    ReplacedLeader,
    /// A follower repeats a request for a read index, and its confirmation of the first reaches a replaced leader.
    LateConfirmation,
}

impl Episode {
    /// This many random episodes, of which half replace the leader.
    pub fn draw(count: usize, random: &mut Rng) -> Vec<Self> {
        use Episode::{HangingDisk, HeldLinks, Kill, LateConfirmation, ReplacedLeader, Transfer};
        let all = [HeldLinks, HeldLinks, HangingDisk, Kill, Transfer, ReplacedLeader, ReplacedLeader, ReplacedLeader];
        let all = [&all[..], &[LateConfirmation; 2]].concat();
        (0..count).map(|_| all[random.usize(..all.len())]).collect()
    }

    pub(super) async fn run(self, cluster: &mut Cluster, clients: &Clients, random: &mut Rng) -> Result<()> {
        let size = cluster.nodes().len();
        let mut directions: Vec<_> = (0..size).flat_map(|from| (0..size).map(move |to| (from, to))).collect();
        for &(from, to) in &directions {
            cluster.links()?.delay(from, to, milliseconds(LONGEST_DELAY_MS, random));
        }
        let (links, mut end_of_delays) = (cluster.links()?.clone(), JoinSet::new());
        end_of_delays.spawn(async move {
            sleep(DELAYS_LAST).await;
            links.delay_all(Duration::ZERO);
        });
        sleep(milliseconds(400, random)).await;
        let (node, duration) = (random.usize(..size), milliseconds(LONGEST_FAULT_MS, random));
        match self {
            Self::HeldLinks => {
                random.shuffle(&mut directions);
                directions.retain(|(from, to)| from != to && random.bool());
                let links = cluster.links()?;
                for &(from, to) in &directions {
                    links.hold(from, to);
                }
                sleep(duration).await;
                for (from, to) in directions {
                    links.release(from, to);
                    sleep(milliseconds(100, random)).await;
                }
            }
            Self::HangingDisk => {
                cluster.syncs()?.hang(cluster.node(node).data())?;
                sleep(duration).await;
            }
            Self::Kill => {
                cluster.node_mut(node).kill()?;
                sleep(duration).await;
                cluster.node_mut(node).start().await?;
            }
            Self::Transfer => {
                let member = cluster.node(node).wire()?.identity().await?.member_id.to_string().parse()?;
                // On slow links another node may win the election.
                cluster.client()?.cluster().transfer_leader(Some(member)).await.ok();
            }
            Self::ReplacedLeader => replace_leader(cluster, clients, random).await?,
            Self::LateConfirmation => confirm_late(cluster, clients, random).await?,
        }
        cluster.links()?.release_all();
        cluster.syncs()?.release()?;
        cluster.leader().await.map(drop)
    }
}

fn milliseconds(longest: u64, random: &mut Rng) -> Duration {
    Duration::from_millis(random.u64(..=longest))
}

async fn replace_leader(cluster: &mut Cluster, clients: &Clients, random: &mut Rng) -> Result<()> {
    let leader = cluster.leader().await?;
    let (is_paused, is_cut_off) = (random.bool(), random.bool());
    if is_paused {
        cluster.node_mut(leader).process()?.pause()?;
    }
    if is_cut_off {
        cluster.links()?.isolate(leader);
    }
    if !is_paused && !is_cut_off {
        cluster.syncs()?.hang(cluster.node(leader).data())?;
    }
    let round = clients.start_at(cluster.successor_of(leader).await?).await?;
    clients.ask(leader, round);
    if is_paused {
        cluster.node_mut(leader).process()?.resume()?;
    }
    sleep(milliseconds(300, random)).await;
    Ok(())
}

async fn confirm_late(cluster: &mut Cluster, clients: &Clients, random: &mut Rng) -> Result<()> {
    /// Enough for a message to arrive and be answered.
    const MOMENT: Duration = Duration::from_millis(50);
    /// A request for a read index is repeated after two ticks, which is noticed at the third.
    const UNTIL_REPEATED: Duration = Duration::from_millis(170);
    cluster.links()?.delay_all(Duration::ZERO);
    let (size, leader) = (cluster.nodes().len(), cluster.leader().await?);
    let (follower, round) = ((leader + random.usize(1..size)) % size, clients.start_at(leader).await?);

    // The follower reads, but gets neither the leader's request for a confirmation nor the answer, so it asks again.
    let links = cluster.links()?;
    links.hold(leader, follower);
    clients.ask(follower, round);
    sleep(MOMENT).await;
    (0..size).for_each(|from| links.hold(from, leader));
    sleep(UNTIL_REPEATED).await;
    // Its confirmation now waits behind the repetition.
    links.release(leader, follower);
    sleep(MOMENT).await;

    links.isolate(leader);
    cluster.node_mut(leader).process()?.pause()?;
    let round = clients.start_at(cluster.successor_of(leader).await?).await?;
    cluster.node_mut(leader).process()?.resume()?;
    sleep(MOMENT / 5).await;
    clients.ask(leader, round);
    sleep(MOMENT).await;
    cluster.links()?.release(follower, leader);
    sleep(MOMENT).await;
    Ok(())
}
