//! Actions of users, intended and by mistake.

use silhouette_operator::plan::{Action, plan};

use super::{DelayedAction, Faults, disks::are_last_disks_terminating};
use crate::{
    eviction::terminate,
    observe::{desired, observe},
    world::{Cluster, DiskOwner, World},
};

impl Faults {
    /// Users declare the members of lost volumes lost, one after another, and delete claims that do not belong to a
    /// member or have no annotation: the operator cannot identify the claim of a node that never answers again. There
    /// is only one annotation. Users name the member with the lowest ordinal, because a lost surplus voter can leave
    /// only when all desired voters are healthy. They also remove a member that was named by mistake.
    pub(crate) fn repair_volumes(world: &mut World) {
        let lost: Vec<(u32, DiskOwner)> = world
            .claims
            .iter()
            .filter_map(|(ordinal, claim)| Some((*ordinal, world.disks.get(&claim.uid).filter(|disk| disk.is_lost)?)))
            .map(|(ordinal, disk)| (ordinal, disk.owner.clone()))
            .collect();
        let now = world.now;
        let mut members = Vec::new();
        for (ordinal, owner) in lost {
            match owner {
                DiskOwner::Member { cluster, member }
                    if world.clusters[&cluster].takes_part(member) && world.claims[&ordinal].member == Some(member) =>
                {
                    members.push(member);
                }
                _ => {
                    world.claims.get_mut(&ordinal).expect("it is listed").terminating = true;
                    if let Some(pod) = world.pods.get_mut(&ordinal) {
                        pod.gone_at = Some(now);
                    }
                }
            }
        }
        // A fenced member votes until it is replaced, so it comes last, and its cluster must have others with the data.
        let fenced = world.disks.values().filter(|disk| disk.is_fenced).find_map(|disk| match &disk.owner {
            DiskOwner::Member { cluster, member } if world.clusters[cluster].takes_part(*member) => Some(*member),
            _ => None,
        });
        world.resource.replace_member = members.first().copied().or(fenced);
        if fenced.is_some() {
            Self::follow_advice(world);
        }
        let moves = world.claims.values().any(|claim| claim.class != world.resource.class);
        if fenced.is_some() || moves || are_last_disks_terminating(world) {
            world.resource.replicas = world.resource.replicas.max(3);
        }
    }

    /// Users delete a pod if the status asks them to.
    fn follow_advice(world: &mut World) {
        for step in plan(&desired(world), &observe(world, None)).steps {
            if let (Action::Evict { ordinal, .. }, Some(blocker)) = (step.action, step.blocked_by)
                && blocker.message.contains("delete this pod yourself")
            {
                return terminate(world, ordinal.0);
            }
        }
    }

    pub(super) fn users(&mut self, world: &mut World) {
        let before = (world.resource.template, world.resource.replicas);
        self.act(world);
        let is_mid_step = world.hanging > 0 || world.clusters.values().any(Cluster::is_joint);
        if is_mid_step && before != (world.resource.template, world.resource.replicas) {
            world.count("spec changed mid-step");
        }
    }

    fn act(&mut self, world: &mut World) {
        if world.once_in(90) {
            let bad = world.once_in(3);
            Self::new_template(world, bad);
            if bad {
                self.after(world, 20..150, DelayedAction::RevertTemplate);
            }
            Self::record(
                world,
                "template changed",
                &format!("{}, {}", world.resource.template, if bad { "bad" } else { "good" }),
            );
            if bad {
                world.count("bad image");
            }
        }
        if world.once_in(150) {
            world.resource.replicas = [1, 3, 3, 5][world.rng.usize(..4)];
            Self::record(world, "replicas changed", &world.resource.replicas.to_string());
        }
        if world.once_in(200) && world.set.is_some() && !are_last_disks_terminating(world) {
            let (replicas, version) = (world.rng.u32(..6), world.version());
            if let Some(set) = &mut world.set {
                (set.replicas, set.version, set.changed_at) = (replicas, version, world.now);
            }
            Self::record(world, "set scaled by hand", &replicas.to_string());
        }
        if world.once_in(250) && !self.has_deleted_only_claim {
            world.resource.recorded = None;
            Self::record(world, "status lost", "");
        }
        if world.resource.exists && world.once_in(400) && !are_last_disks_terminating(world) {
            let uid = world.unique_name("cr");
            let replicas = if world.rng.bool() { world.resource.replicas } else { 3 };
            let resource = &mut world.resource;
            (resource.uid, resource.replicas, resource.exists) = (uid, replicas, false);
            (resource.recorded, resource.replace_member, resource.start_again_without) = (None, None, None);
            self.after(world, 1..40, DelayedAction::CreateResource);
            Self::record(world, "resource made again", "");
            if world.once_in(2) && world.clusters_on_disks().len() == 1 {
                Self::rebind_volumes(world);
            }
        }
        if world.once_in(250) && world.budget.take().is_some() {
            (world.budget_is_deleted, world.budget_deleted_at) = (true, Some(world.now));
            Self::record(world, "budget deleted", "");
        }
        if world.once_in(300) {
            world.rolling_elsewhere = true;
            self.after(world, 10..80, DelayedAction::EndOtherRollout);
            Self::record(world, "another cluster rolls", "");
        }
        if world.once_in(400) {
            // By mistake: any member, active or not.
            let members: Vec<u64> =
                world.clusters.values().flat_map(|cluster| cluster.voters.iter().copied()).collect();
            world.resource.replace_member = world.rng.choice(&members).copied();
            Self::record(world, "given up by mistake", &format!("{:?}", world.resource.replace_member));
        }
        if world.once_in(300) {
            Self::remove_annotations(world);
        }
        if world.once_in(60) {
            world.configuration_outdated = true;
        }
        if world.once_in(200) {
            world.resource.size += 10;
            Self::record(world, "storage enlarged", &world.resource.size.to_string());
        }
        if world.resource.changes_class && world.once_in(200) {
            world.resource.class += 1;
            Self::record(world, "storage class changed", &world.resource.class.to_string());
        }
        if !world.resource.paused && world.once_in(400) {
            world.resource.paused = true;
            self.after(world, 10..80, DelayedAction::Unpause);
            Self::record(world, "operator paused", "");
        }
        if !world.resource.hibernated && world.once_in(400) {
            world.resource.hibernated = true;
            self.after(world, 10..120, DelayedAction::Wake);
            Self::record(world, "cluster hibernated", "");
        }
    }

    /// Binds the volumes to new claims, as after a restore from elsewhere. Only the disks show which member they belong
    /// to.
    fn rebind_volumes(world: &mut World) {
        let version = world.version();
        for claim in world.claims.values_mut().filter(|claim| !claim.terminating) {
            (claim.version, claim.cluster, claim.member, claim.released) = (version, None, None, false);
        }
        Self::record(world, "volumes bound again", "");
    }

    /// Removes the annotations from a claim.
    fn remove_annotations(world: &mut World) {
        // The claim of a silent member could not be identified afterwards, and a claim that is being deleted is not
        // annotated again.
        let can_be_annotated_again =
            |ordinal: &u32| world.member_at(*ordinal).is_some() && !world.claims[ordinal].terminating;
        let annotated: Vec<u32> = world
            .claims
            .keys()
            .copied()
            .filter(|ordinal| world.claims[ordinal].cluster.is_some())
            .filter(can_be_annotated_again)
            .collect();
        let (chosen, version) = (world.rng.choice(&annotated).copied(), world.version());
        if let Some(claim) = chosen.and_then(|ordinal| world.claims.get_mut(&ordinal)) {
            (claim.cluster, claim.member, claim.version) = (None, None, version);
            Self::record(world, "claim note lost", &format!("{chosen:?}"));
        }
    }

    pub(super) fn new_template(world: &mut World, bad: bool) {
        let template = world.version() as u32;
        world.resource.template = template;
        if bad {
            world.bad_templates.insert(template);
        }
    }
}
