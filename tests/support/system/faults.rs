//! Injects faults into running members, one at a time.

use std::{fmt, time::Duration};

use anyhow::Result;
use silhouette_harness::cluster::Cluster;
use tokio::time::sleep;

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
    /// Injects the fault, ends it, and waits until all nodes have caught up.
    pub async fn inject(&self, cluster: &mut Cluster) -> Result<()> {
        let index = match self.target {
            Target::Leader => cluster.leader().await?,
            Target::Follower => cluster.follower().await?,
        };
        match self.kind {
            Kind::Kill => {
                cluster.node_mut(index).kill()?;
                sleep(self.duration).await;
                cluster.node_mut(index).start().await?;
            }
            Kind::Replace => cluster.replace(index).await?,
            Kind::Pause => {
                cluster.node_mut(index).process()?.pause()?;
                sleep(self.duration).await;
                cluster.node_mut(index).process()?.resume()?;
            }
            Kind::RestartAll => {
                for index in 0..cluster.nodes().len() {
                    cluster.node_mut(index).kill()?;
                }
                cluster.start_all().await?;
            }
            Kind::PowerCut => {
                cluster.node_mut(index).cut_power()?;
                sleep(self.duration).await;
                cluster.node_mut(index).start().await?;
            }
            Kind::PowerCutAll => {
                cluster.cut_power()?;
                cluster.start_all().await?;
            }
            Kind::HeldLinks => {
                cluster.links()?.isolate(index);
                sleep(self.duration).await;
                cluster.links()?.release_all();
            }
            Kind::HangingDisk => {
                cluster.syncs()?.hang(cluster.node(index).data())?;
                sleep(self.duration).await;
                cluster.syncs()?.release()?;
            }
        }
        cluster.settled().await
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let target = match self.target {
            Target::Leader => "the leader",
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
