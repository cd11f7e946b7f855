//! Faults that wipe, lose, swap or delete volumes.

use super::{Catastrophe, DelayedAction, Faults, RemovedDisk};
use crate::world::{Cluster, Disk, DiskOwner, World};

impl Faults {
    pub(super) fn disks(&mut self, world: &mut World) {
        if world.once_in(220) {
            let chosen = Self::choose_disk(world);
            if let Some(ordinal) = chosen {
                let claim = world.claims[&ordinal].uid.clone();
                let instance = world.unique_name("disk");
                world.disks.insert(claim.clone(), Disk::empty(instance));
                restart(world, &claim);
                Self::record(world, "disk wiped", &format!("at {ordinal}"));
            }
        }
        if world.once_in(300)
            && let Some(ordinal) = Self::choose_disk(world)
        {
            let claim = world.claims[&ordinal].uid.clone();
            let disk = world.disks.get_mut(&claim).expect("the claim has a disk");
            disk.is_lost = true;
            if let DiskOwner::Member { member, .. } = disk.owner {
                self.after(world, 5..60, DelayedAction::GiveUp { member });
            }
            Self::record(world, "volume lost", &format!("at {ordinal}"));
        }
        // The claim may be the last record of a cluster whose disks were wiped.
        if !self.is_lost
            && world.once_in(400)
            && let Some(ordinal) = Self::choose_disk(world)
        {
            let version = world.version();
            let claim = world.claims.get_mut(&ordinal).expect("it was chosen");
            (claim.version, claim.terminating) = (version, true);
            Self::record(world, "claim deleted by hand", &format!("at {ordinal}"));
        }
        if self.catastrophe == Catastrophe::OnlyClaimDeleted
            && world.once_in(60)
            && let Some(ordinal) = only_disk(world)
        {
            let version = world.version();
            let claim = world.claims.get_mut(&ordinal).expect("it was chosen");
            (claim.version, claim.terminating) = (version, true);
            // The user then increases replicas, as the status advises, and does nothing else before that would delete
            // the disk.
            self.after(world, 10..60, DelayedAction::AskForThree);
            self.has_deleted_only_claim = true;
            Self::record(world, "claim of the only voter deleted", &format!("at {ordinal}"));
        }
        if world.once_in(700) {
            self.swap(world);
        }
        if world.once_in(400) {
            self.fence(world);
        }
        if self.catastrophe == Catastrophe::AllDisksWiped && world.once_in(300) && !self.is_lost {
            self.lose_all(world);
        }
    }

    /// A member whose pairs differ from those of the others serves nothing any more, until the user replaces it.
    fn fence(&mut self, world: &mut World) {
        let Some(ordinal) = Self::choose_disk(world) else { return };
        let claim = world.claims[&ordinal].uid.clone();
        if world.disks.values().any(|disk| disk.is_fenced) || world.member_at(ordinal).is_none() {
            return;
        }
        let disk = world.disks.get_mut(&claim).expect("the claim has a disk");
        disk.is_fenced = true;
        if let DiskOwner::Member { member, .. } = disk.owner {
            self.after(world, 5..60, DelayedAction::GiveUp { member });
        }
        Self::record(world, "member fenced", &format!("at {ordinal}"));
    }

    /// A disk that may be lost: one of a minority of voters while all others run, unless the schedule is a catastrophe.
    fn choose_disk(world: &mut World) -> Option<u32> {
        let ordinals: Vec<u32> = world.claims.keys().copied().collect();
        let ordinal = *world.rng.choice(&ordinals)?;
        let disk = world.disks.get(&world.claims[&ordinal].uid)?;
        let DiskOwner::Member { cluster: id, member } = &disk.owner else { return Some(ordinal) };
        let cluster: &Cluster = &world.clusters[id];
        if !cluster.records.contains_key(member) || !cluster.takes_part(*member) {
            return Some(ordinal);
        }
        let has_disk = |voter: u64| {
            let owner = DiskOwner::Member { cluster: id.clone(), member: voter };
            voter != *member
                && world.claims.values().any(|claim| {
                    // Users do not touch a claim that was just released either, because a request to delete it may be
                    // in flight.
                    !claim.terminating
                        && !claim.released
                        && world.disks.get(&claim.uid).is_some_and(|disk| disk.owner == owner && !disk.is_lost)
                })
        };
        let harmless = !cluster.is_joint() && cluster.has_majority(has_disk) && cluster.voters.len() > 1;
        harmless.then_some(ordinal)
    }

    /// Binds a claim to a disk of an unknown cluster, until the user notices.
    fn swap(&mut self, world: &mut World) {
        let Some(ordinal) = Self::choose_disk(world) else { return };
        let claim = world.claims[&ordinal].uid.clone();
        // No node would report the disk of an unused claim.
        let is_in_use = world.member_at(ordinal).is_some_and(|(id, member)| world.clusters[id].takes_part(member));
        // Before the cluster's own ID is recorded, it is impossible to tell which disk is the foreign one.
        if world.disks[&claim].is_lost || !is_in_use || !is_on_record(world) {
            return;
        }
        let foreign = world.unique_name("foreign");
        let instance = world.unique_name("disk");
        let record = crate::world::Record {
            instance: instance.clone(),
            ordinal,
            replaces: None,
            heard_at: world.now,
            caught_up_at: Some(world.now),
        };
        let cluster = Cluster {
            index: 1,
            voters: [1].into(),
            records: [(1, record)].into(),
            last_member: 1,
            ..Cluster::default()
        };
        world.clusters.insert(foreign.clone(), cluster);
        let disk = world.disks.get_mut(&claim).expect("the claim has a disk");
        let removed = RemovedDisk {
            instance: disk.instance.clone(),
            owner: disk.owner.clone(),
            is_fenced: std::mem::take(&mut disk.is_fenced),
        };
        (disk.instance, disk.owner) = (instance, DiskOwner::Member { cluster: foreign, member: 1 });
        restart(world, &claim);
        self.after(world, 30..90, DelayedAction::SwapBack { claim, disk: removed });
        Self::record(world, "disk swapped", &format!("at {ordinal}"));
    }

    /// Wipes every disk, unless the cluster is so new that its ID is not recorded yet, because then the loss could not
    /// be detected.
    fn lose_all(&mut self, world: &mut World) {
        if !is_on_record(world) {
            return;
        }
        let claims: Vec<String> = world.claims.values().map(|claim| claim.uid.clone()).collect();
        for claim in claims {
            let instance = world.unique_name("disk");
            world.disks.insert(claim.clone(), Disk::empty(instance));
            restart(world, &claim);
        }
        self.later.retain(|(_, later)| !matches!(later, DelayedAction::SwapBack { .. } | DelayedAction::GiveUp { .. }));
        self.is_lost = true;
        self.after(world, 60..200, DelayedAction::StartAgain);
        Self::record(world, "all disks wiped", "");
    }
}

/// Whether the status or a claim records a cluster.
fn is_on_record(world: &World) -> bool {
    world.resource.recorded.is_some() || world.claims.values().any(|claim| claim.cluster.is_some())
}

/// The ordinal of the voter, if there is only one.
fn only_disk(world: &World) -> Option<u32> {
    let cluster = world.clusters.values().find(|cluster| !cluster.is_foreign() && cluster.voters.len() == 1)?;
    let record = cluster.records.get(cluster.voters.first()?)?;
    let exists = world.claims.get(&record.ordinal).is_some_and(|claim| !claim.terminating);
    (exists && !cluster.is_joint() && world.clusters_on_disks().len() == 1).then_some(record.ordinal)
}

/// Whether deleting the pods whose claims are being deleted would leave less than a majority of voters.
pub(crate) fn are_last_disks_terminating(world: &World) -> bool {
    world.clusters_on_disks().into_iter().any(|id| {
        let cluster = &world.clusters[id];
        let stays = |voter: u64| {
            let claim = cluster.records.get(&voter).and_then(|record| world.claims.get(&record.ordinal));
            claim.is_some_and(|claim| {
                !claim.terminating
                    && world.disks.get(&claim.uid).is_some_and(|disk| !disk.is_lost && disk.owner.is(id, voter))
            })
        };
        !cluster.is_foreign() && !cluster.has_majority(stays)
    })
}

/// Restarts the process that uses a disk.
pub(super) fn restart(world: &mut World, claim: &str) {
    let now = world.now;
    for pod in world.pods.values_mut().filter(|pod| pod.claim == claim) {
        (pod.running_since, pod.created_at) = (None, now);
    }
}
