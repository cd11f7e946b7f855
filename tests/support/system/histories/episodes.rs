//! The faults of a schedule. Each checks that it has taken effect. Their times suit `Configuration::quick_elections`.

use std::time::Duration;

use anyhow::{Result, bail};
use fastrand::Rng;
use futures::FutureExt as _;
use silhouette_harness::{cluster::Cluster, configuration::QUICK_ELECTION_TIMEOUT, links::Links, waiting::eventually};
use tokio::{task::JoinSet, time::sleep};

use super::clients::Clients;
use crate::system::faults::{has_elected_since, is_silent_during};

/// The longest delay of a link in one direction.
const LONGEST_DELAY_MS: u64 = 100;
/// Delays end after this time. On a busy machine they can add up to the election timeout, and then no leader lasts.
const DELAYS_LAST: Duration = Duration::from_secs(5);
/// Long enough for an election about every other time.
const LONGEST_FAULT: Duration = QUICK_ELECTION_TIMEOUT.saturating_mul(3);

/// A fault, from its beginning until there is a leader again. All but the last run on links with random delays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Episode {
    /// Random directions of links stand still for a while, and are released one by one.
    HeldLinks,
    /// The syncs of a random node hang for a while.
    HangingDisk,
    /// A random node is killed, and started again.
    Kill,
    /// All nodes are killed at once, and started again.
    KillAll,
    /// Leadership is transferred to a random follower.
    Transfer,
    /// The leader is paused, cut off, or waits for its disk. Once its successor has started a round, it is asked about that.
    ReplacedLeader,
    /// A follower repeats a request for a read index, and its confirmation of the first reaches a replaced leader.
    LateConfirmation,
}

impl Episode {
    pub const ALL: [Self; 7] = [
        Self::HeldLinks,
        Self::HangingDisk,
        Self::Kill,
        Self::KillAll,
        Self::Transfer,
        Self::ReplacedLeader,
        Self::LateConfirmation,
    ];

    /// This many episodes. The last goes through [`Self::ALL`] from seed to seed, and the others are random.
    pub fn draw(count: usize, seed: u64) -> Vec<Self> {
        // Wrong answers are most likely at a leader that does not know of its successor.
        let weighted =
            [&Self::ALL[..], &[Self::HeldLinks, Self::LateConfirmation], &[Self::ReplacedLeader; 2]].concat();
        let (mut random, last) = (Rng::with_seed(seed), Self::ALL[seed as usize % Self::ALL.len()]);
        (1..count).map(|_| weighted[random.usize(..weighted.len())]).chain([last]).collect()
    }

    pub(super) async fn run(self, cluster: &mut Cluster, clients: &Clients, random: &mut Rng) -> Result<()> {
        let size = cluster.nodes().len();
        let directions: Vec<_> = (0..size).flat_map(|from| (0..size).map(move |to| (from, to))).collect();
        for &(from, to) in &directions {
            cluster.links()?.delay(from, to, milliseconds(LONGEST_DELAY_MS, random));
        }
        let (links, mut end_of_delays) = (cluster.links()?.clone(), JoinSet::new());
        end_of_delays.spawn(async move {
            sleep(DELAYS_LAST).await;
            links.delay_all(Duration::ZERO);
        });
        sleep(milliseconds(400, random)).await;
        let (node, duration) = (random.usize(..size), LONGEST_FAULT.mul_f64(random.f64()));
        let (leader, term) = cluster.leader_and_term().await?;
        match self {
            Self::HeldLinks => hold_links(cluster.links()?, directions, duration, random.fork()).await?,
            Self::HangingDisk => {
                cluster.syncs()?.hang(cluster.node(node).data())?;
                cluster.syncs()?.until_one_hangs().await?;
                sleep(duration).await;
            }
            Self::Kill => {
                cluster.node_mut(node).kill()?;
                is_silent_during(cluster.node(node), sleep(duration).map(Ok)).await?;
                cluster.node_mut(node).start().await?;
            }
            Self::KillAll => {
                // So that there is something to lose, even at the start of a schedule.
                clients.ask(leader, clients.start_at(leader).await?);
                sleep(duration).await;
                cluster.restart_all().await?;
            }
            Self::Transfer => {
                let follower = cluster.node((leader + random.usize(1..size)) % size);
                let member = follower.wire()?.identity().await?.member_id.to_string().parse()?;
                eventually("leadership is transferred", async || {
                    // On slow links the leader may give up, or another node may win the election.
                    cluster.client()?.cluster().transfer_leader(Some(member)).await.ok();
                    has_elected_since(cluster, term).await
                })
                .await?;
            }
            Self::ReplacedLeader => replace_leader(cluster, clients, random).await?,
            Self::LateConfirmation => confirm_late(cluster, clients, random).await?,
        }
        cluster.links()?.release_all();
        cluster.syncs()?.release()?;
        match self {
            Self::KillAll | Self::ReplacedLeader | Self::LateConfirmation => has_elected_since(cluster, term).await,
            Self::HeldLinks | Self::HangingDisk | Self::Kill | Self::Transfer => cluster.leader().await.map(drop),
        }
    }
}

fn milliseconds(longest: u64, random: &mut Rng) -> Duration {
    Duration::from_millis(random.u64(..=longest))
}

async fn hold_links(
    links: &Links,
    mut directions: Vec<(usize, usize)>,
    duration: Duration,
    mut random: Rng,
) -> Result<()> {
    random.shuffle(&mut directions);
    let (mut held, mut open): (Vec<_>, Vec<_>) =
        directions.into_iter().filter(|(from, to)| from != to).partition(|_| random.bool());
    let before = links.waits().held;
    for &(from, to) in &held {
        links.hold(from, to);
    }
    sleep(duration).await;
    // Followers send each other nothing, so more directions may be needed.
    eventually("a link holds a message", async || {
        if links.waits().held > before {
            return Ok(());
        }
        held.extend(open.pop().inspect(|&(from, to)| links.hold(from, to)));
        bail!("none does")
    })
    .await?;
    for (from, to) in held {
        links.release(from, to);
        sleep(milliseconds(100, &mut random)).await;
    }
    Ok(())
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
