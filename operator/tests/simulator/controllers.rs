//! Simulates Kubernetes' controllers and kubelets in steps of one second. Each sees changes with a delay.

use silhouette_operator::observed::Origin;

use crate::{
    storage::GIB,
    world::{BudgetStatus, Claim, Disk, Pod, Set, World},
};

/// Seconds from a container's start until its node can be Ready.
const STARTUP_SECONDS: u64 = 2;

/// One second of every controller.
pub(crate) fn tick(world: &mut World) {
    collect_garbage(world);
    run_containers(world);
    remove_pods(world);
    remove_claims(world);
    reconcile_set(world);
    update_readiness(world);
    reconcile_budget(world);
    update_timestamps(world);
}

/// Updates since when the observable state has been as it is.
fn update_timestamps(world: &mut World) {
    let now = world.now;
    if world.desired_replicas.0 != world.resource.replicas {
        world.desired_replicas = (world.resource.replicas, now);
    }
    for claim in world.claims.values_mut() {
        claim.released_since = (claim.released || claim.terminating).then(|| claim.released_since.unwrap_or(now));
    }
    for ordinal in 0..8 {
        if world.pods.get(&ordinal).is_some_and(|pod| pod.ready && pod.gone_at.is_none()) {
            world.unready.remove(&ordinal);
        } else {
            world.unready.entry(ordinal).or_insert(now);
        }
    }
}

/// Deletes the objects of a deleted resource; claims stay.
fn collect_garbage(world: &mut World) {
    if world.resource.exists {
        return;
    }
    world.set = None;
    if world.budget.take().is_some() {
        world.budget_deleted_at = Some(world.now);
    }
    let now = world.now;
    for pod in world.pods.values_mut() {
        pod.gone_at.get_or_insert(now + 2);
    }
}

fn run_containers(world: &mut World) {
    let scheduled: Vec<u32> =
        world.pods.iter().filter(|(_, pod)| world.has_volume(pod)).map(|(index, _)| *index).collect();
    for (index, pod) in world.pods.iter_mut().filter(|(index, _)| scheduled.contains(index)) {
        let machine = &world.machines[pod.machine];
        let can_run = machine.is_on && machine.reports && pod.gone_at.is_none();
        let has_disk = world.disks.get(&pod.claim).is_some_and(|disk| !disk.is_lost);
        let has_image = !world.bad_templates.contains(&pod.template);
        if pod.running_since.is_none()
            && can_run
            && has_disk
            && has_image
            && world.now >= pod.created_at + 1 + u64::from(*index % 2)
        {
            pod.running_since = Some(world.now);
        }
        if !has_disk {
            pod.running_since = None;
        }
    }
}

/// Removes terminating pods, if their kubelet can report that they have ended.
fn remove_pods(world: &mut World) {
    let (now, machines) = (world.now, &world.machines);
    world.pods.retain(|_, pod| {
        let machine = &machines[pod.machine];
        !(pod.gone_at.is_some_and(|at| at <= now) && machine.is_on && machine.reports)
    });
}

/// Removes deleted claims with their disks, once no pod uses them.
fn remove_claims(world: &mut World) {
    let used: Vec<String> =
        world.pods.values().filter(|pod| world.has_volume(pod)).map(|pod| pod.claim.clone()).collect();
    let gone: Vec<u32> = world
        .claims
        .iter()
        .filter(|(_, claim)| claim.terminating && !used.contains(&claim.uid))
        .map(|(ordinal, _)| *ordinal)
        .collect();
    for ordinal in gone {
        if let Some(claim) = world.claims.remove(&ordinal) {
            world.disks.remove(&claim.uid);
            world.log_event(format!("claim {ordinal} is gone"));
        }
    }
}

fn reconcile_set(world: &mut World) {
    let Some(mut set) = world.set.take() else { return };
    if set.processed != (set.replicas, set.template) && world.once_in(2) {
        set.processed = (set.replicas, set.template);
    }
    let (replicas, template) = set.processed;
    for ordinal in 0..replicas {
        if world.pods.contains_key(&ordinal) {
            continue;
        }
        if !world.claims.contains_key(&ordinal) {
            create_claim(world, ordinal, &set);
        }
        if world.claims[&ordinal].terminating {
            continue;
        }
        let schedulable: Vec<usize> = (0..world.machines.len())
            .filter(|machine| world.machines[*machine].reports && !world.machines[*machine].is_cordoned)
            .collect();
        let Some(machine) = world.rng.choice(&schedulable).copied() else { continue };
        let pod = Pod {
            uid: world.unique_name("pod"),
            template,
            machine,
            claim: world.claims[&ordinal].uid.clone(),
            created_at: world.now,
            running_since: None,
            ready: false,
            not_ready_since: world.now,
            gone_at: None,
        };
        world.log_event(format!("pod {ordinal} is made: {} of template {template} on machine {machine}", pod.uid));
        world.pods.insert(ordinal, pod);
    }
    let now = world.now;
    for (_, pod) in world.pods.range_mut(replicas..) {
        pod.gone_at.get_or_insert(now + 2);
    }
    world.set = Some(set);
}

fn create_claim(world: &mut World, ordinal: u32, set: &Set) {
    let (uid, instance, version) = (world.unique_name("claim"), world.unique_name("disk"), world.version());
    world.disks.insert(uid.clone(), Disk::empty(instance));
    world.claims.insert(
        ordinal,
        Claim {
            uid,
            version,
            set: set.uid.clone(),
            size: set.claim_size * GIB,
            capacity: world.mistakes.is_none().then_some(set.claim_size * GIB),
            class: set.claim_class,
            cluster: None,
            member: None,
            index: None,
            origin: Origin::Unknown,
            released: false,
            given_up: false,
            terminating: false,
            released_since: None,
        },
    );
}

/// A node is Ready if its process has run for a while and it votes in a cluster with a leader. The API server shows
/// that with a delay.
fn update_readiness(world: &mut World) {
    let ordinals: Vec<u32> = world.pods.keys().copied().collect();
    for ordinal in ordinals {
        let serves = is_serving(world, ordinal);
        let pod = &world.pods[&ordinal];
        let reports = world.machines[pod.machine].reports;
        let shown = pod.ready;
        let changes = match (reports, shown, serves) {
            (true, false, true) | (true, true, false) => world.once_in(2),
            (false, true, _) => world.once_in(20),
            _ => false,
        };
        if changes {
            let now = world.now;
            let pod = world.pods.get_mut(&ordinal).expect("it is listed");
            pod.ready = !shown;
            pod.not_ready_since = now;
        }
    }
}

/// Whether a node would report that it is Ready.
pub(crate) fn is_serving(world: &World, ordinal: u32) -> bool {
    let pod = &world.pods[&ordinal];
    let is_up = world.is_up(pod) && pod.running_since.is_some_and(|since| world.now >= since + STARTUP_SECONDS);
    let Some((cluster, member)) = world.member_at(ordinal).filter(|_| is_up) else { return false };
    let cluster = &world.clusters[cluster];
    let votes = cluster.voters.contains(&member) || cluster.outgoing.contains(&member);
    votes && cluster.leader.is_some() && !world.disk_at(ordinal).is_some_and(|disk| disk.is_fenced)
}

fn reconcile_budget(world: &mut World) {
    let healthy = world.pods.values().filter(|pod| pod.ready && pod.gone_at.is_none()).count() as u32;
    let due = world.once_in(2);
    if world.now < world.budget_lags_until {
        return;
    }
    let Some(budget) = &mut world.budget else { return };
    if due {
        let allowed = healthy.saturating_sub(budget.min_available);
        budget.status = BudgetStatus { min_available: Some(budget.min_available), healthy, allowed };
    } else if healthy < budget.status.healthy {
        // The controller sees missing pods at once, so it never allows more disruptions than the Ready pods permit.
        budget.status.healthy = healthy;
        budget.status.allowed = budget.status.allowed.min(healthy.saturating_sub(budget.min_available));
    }
}
