//! Injects faults into running members, one at a time, and checks that each takes effect.

use std::{fmt, time::Duration};

use anyhow::{Result, bail, ensure};
use silhouette_harness::{cluster::Cluster, node::Node, waiting::eventually, wire};
use tokio::{task::JoinSet, time::sleep};

/// A fault of one member, or of all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// SIGKILL, and later a start.
    Kill,
    /// SIGKILL, an empty disk, and a new instance in its place.
    Replace,
    /// SIGSTOP, and later SIGCONT.
    Pause,
    /// SIGKILL for all nodes, and then a start.
    RestartAll,
    /// SIGKILL and the loss of everything that was not synced, and later a start.
    PowerCut,
    /// The same for all nodes at once.
    PowerCutAll,
    /// Nothing that the member sends or receives arrives, until all of it does.
    HeldLinks,
    /// Its syncs hang, and later go on.
    HangingDisk,
}

/// The member that a fault hits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// Whichever member leads at that time.
    Leader,
    /// The same, and the fault lasts at least until another member leads.
    LeaderUntilDeposed,
    Follower,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    pub kind: Kind,
    pub target: Target,
    /// How long the fault lasts.
    pub duration: Duration,
}

impl Kind {
    /// The faults that need no special rights.
    pub const ORDINARY: [Self; 4] = [Self::Kill, Self::Replace, Self::Pause, Self::RestartAll];
    /// The faults that need [`Cluster::on_loop_disks`].
    pub const POWER_CUTS: [Self; 2] = [Self::PowerCut, Self::PowerCutAll];
    /// The faults that need [`Cluster::with_links_and_syncs`].
    pub const DELAYS: [Self; 2] = [Self::HeldLinks, Self::HangingDisk];
}

impl Fault {
    /// Injects the fault, ends it, and waits until all nodes have caught up. Fails if the fault had no effect.
    pub async fn inject(&self, cluster: &mut Cluster) -> Result<()> {
        let (leader, term) = cluster.leader_and_term().await?;
        let index = if self.target == Target::Follower { cluster.follower().await? } else { leader };
        match self.kind {
            Kind::Kill => {
                cluster.node_mut(index).kill()?;
                is_silent_during(cluster.node(index), self.until_over(cluster, index, term)).await?;
                cluster.node_mut(index).start().await?;
            }
            Kind::Replace => {
                let before = cluster.node(index).wire()?.identity().await?.member_id;
                cluster.replace(index).await?;
                ensure!(cluster.node(index).wire()?.identity().await?.member_id != before, "it is the same member");
            }
            Kind::Pause => {
                cluster.node_mut(index).process()?.pause()?;
                is_silent_during(cluster.node(index), self.until_over(cluster, index, term)).await?;
                cluster.node_mut(index).process()?.resume()?;
            }
            Kind::RestartAll => cluster.restart_all().await?,
            Kind::PowerCut => {
                cluster.node_mut(index).cut_power()?;
                is_silent_during(cluster.node(index), self.until_over(cluster, index, term)).await?;
                cluster.node_mut(index).start().await?;
            }
            Kind::PowerCutAll => {
                cluster.cut_power()?;
                cluster.start_all().await?;
            }
            Kind::HeldLinks => {
                let links = cluster.links()?;
                let before = links.waits().held;
                links.isolate(index);
                eventually("a link holds a message", async || {
                    ensure!(links.waits().held > before, "none does");
                    Ok(())
                })
                .await?;
                self.until_over(cluster, index, term).await?;
                links.release_all();
            }
            Kind::HangingDisk => {
                cluster.syncs()?.hang(cluster.node(index).data())?;
                // A leader with nothing to write would keep its place.
                let (node, mut write) = (cluster.node(index).wire()?, JoinSet::new());
                write.spawn(async move { node.start(&format!("hanging-{}", fastrand::u64(..)), wire::spec(1)).await });
                cluster.syncs()?.until_one_hangs().await?;
                self.until_over(cluster, index, term).await?;
                cluster.syncs()?.release()?;
            }
        }
        if self.target == Target::LeaderUntilDeposed || matches!(self.kind, Kind::RestartAll | Kind::PowerCutAll) {
            has_elected_since(cluster, term).await?;
        }
        cluster.settled().await
    }

    /// Waits until it is time to end the fault of this node, which began in this term.
    async fn until_over(&self, cluster: &Cluster, index: usize, term: u64) -> Result<()> {
        sleep(self.duration).await;
        if self.target == Target::LeaderUntilDeposed {
            eventually("the leader is deposed", async || {
                let successor = cluster.node(cluster.successor_of(index).await?);
                ensure!(successor.wire()?.status().await?.term > term, "{} is an earlier leader", successor.name());
                Ok(())
            })
            .await?;
        }
        Ok(())
    }
}

/// Calls a node that should be dead or paused, and fails if it answers before `fault` ends.
pub(super) async fn is_silent_during(node: &Node, fault: impl Future<Output = Result<()>>) -> Result<()> {
    let wire = node.wire()?;
    tokio::select! {
        Ok(_) = wire.status() => bail!("{} still answers", node.name()),
        ended = fault => ended,
    }
}

/// Waits for a leader, and fails unless its term is later than this one.
pub(super) async fn has_elected_since(cluster: &Cluster, term: u64) -> Result<()> {
    ensure!(cluster.leader_and_term().await?.1 > term, "there was no election: the term is still {term}");
    Ok(())
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let target = match self.target {
            Target::Leader => "the leader",
            Target::LeaderUntilDeposed => "the leader (at least until it is deposed)",
            Target::Follower => "a follower",
        };
        match self.kind {
            Kind::Kill => write!(f, "kill -9 of {target}, down for {:?}", self.duration),
            Kind::Replace => write!(f, "{target} loses its disk and is replaced"),
            Kind::Pause => write!(f, "{target} is paused for {:?}", self.duration),
            Kind::RestartAll => f.write_str("kill -9 and restart of all"),
            Kind::PowerCut => write!(f, "{target} loses power for {:?}", self.duration),
            Kind::PowerCutAll => f.write_str("all lose power"),
            Kind::HeldLinks => write!(f, "the links of {target} stand still for {:?}", self.duration),
            Kind::HangingDisk => write!(f, "the syncs of {target} hang for {:?}", self.duration),
        }
    }
}
