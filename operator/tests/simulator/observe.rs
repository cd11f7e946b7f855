//! Builds the observation of one pass from the simulated state.

use std::collections::BTreeMap;

use silhouette_operator::{
    desired::{Desired, LostMember},
    ids::{ClusterId, ConfigurationIndex, InstanceId, MemberId, Ordinal, ResourceVersion, Revision, Uid},
    observed::{
        Answer, BudgetSeen, Child, ClaimSeen, ClusterSeen, Container, MemberSeen, NodeSeen, Observed, PodSeen, Replica,
        Role, SetSeen, VolumeSeen,
    },
};
use silhouette_proto::v1::CheckReason;

use crate::{
    invariants::SILENT,
    tls::Tls,
    world::{Ahead, Cluster, DiskOwner, MACHINE_NAMES, Pod, World},
};

pub(crate) fn desired(world: &World) -> Desired {
    let resource = &world.resource;
    Desired {
        name: "demo".to_owned(),
        namespace: "graphs".to_owned(),
        uid: Uid(resource.uid.clone()),
        replicas: resource.replicas,
        volume_bytes: resource.size << 30,
        memory_bytes: world.memory.of_template(resource.template),
        storage_class: Some(resource.class.to_string()),
        spreads_over_zones: false,
        hibernated: resource.hibernated,
        paused: resource.paused,
        replace_member: resource.replace_member.map(|member| LostMember { cluster: None, member: MemberId(member) }),
        start_again_without: resource.start_again_without.clone().map(ClusterId),
        tls: world.tls.as_ref().and_then(Tls::desired),
        limits: BTreeMap::new(),
    }
}

/// One observation. The node with the ordinal `hangs` does not answer in time.
pub(crate) fn observe(world: &World, hangs: Option<u32>) -> Observed {
    let mut replicas: BTreeMap<Ordinal, Replica> = BTreeMap::new();
    for (ordinal, claim) in &world.claims {
        let seen = ClaimSeen {
            uid: Uid(claim.uid.clone()),
            version: ResourceVersion(claim.version.to_string()),
            cluster: claim.cluster.clone().map(ClusterId),
            member: claim.member.map(MemberId),
            index: claim.index.map(ConfigurationIndex),
            origin: claim.origin,
            released: claim.released,
            terminating: claim.terminating,
            volume: VolumeSeen {
                requested: Some(claim.size),
                capacity: claim.capacity,
                class: Some(claim.class.to_string()),
                obstacle: None,
                is_own_request: true,
                is_left_unbound: claim.capacity.is_none() && world.set.as_ref().is_none_or(|set| set.uid != claim.set),
            },
        };
        replicas.entry(Ordinal(*ordinal)).or_default().claim = Some(seen);
    }
    for (ordinal, pod) in &world.pods {
        let replica = replicas.entry(Ordinal(*ordinal)).or_default();
        replica.pod = Some(pod_seen(world, pod));
        if hangs != Some(*ordinal) {
            replica.answer = answer(world, *ordinal, pod);
            let is_fenced = world.disk_at(*ordinal).is_some_and(|disk| disk.is_fenced);
            replica.health.fence =
                (is_fenced && replica.answer != Answer::Silent).then(|| "its pairs differ".to_owned());
            match world.disk_at(*ordinal).and_then(|disk| disk.ahead).filter(|_| replica.answer != Answer::Silent) {
                Some(Ahead::Running { index }) => replica.index = Some(ConfigurationIndex(index)),
                Some(Ahead::Stopped) => {
                    replica.health.disk_fault = Some("it is ahead of its leader".to_owned());
                    replica.health.disk_reason = CheckReason::AheadOfLeader;
                }
                None => {}
            }
        }
    }
    let cluster = cluster_seen(world, &replicas);
    let led = cluster.as_ref().filter(|cluster| cluster.leader.is_some());
    let present_memory = led.and_then(|cluster| cluster.voters().map(|voter| voter.memory_bytes).max());
    Observed {
        needed_memory: present_memory.map(|bytes| bytes.min(world.memory.reserved)).or(world.memory.recorded),
        recorded: world.resource.recorded.clone().map(ClusterId),
        set: world.set.as_ref().map(|set| SetSeen {
            uid: Uid(set.uid.clone()),
            version: ResourceVersion(set.version.to_string()),
            replicas: set.replicas,
            revision: Revision(set.processed.1.to_string()),
            is_observed: set.processed == (set.replicas, set.template),
            released: set.released,
            is_outdated: set.template != world.resource.template,
            claim_bytes: Some(set.claim_size << 30),
            claim_class: Some(set.claim_class.to_string()),
            is_claim_metadata_outdated: false,
        }),
        budget: world.budget.as_ref().map(|budget| BudgetSeen {
            version: ResourceVersion(budget.version.to_string()),
            min_available: budget.min_available,
            released: budget.released,
            is_observed: budget.status.min_available == Some(budget.min_available),
        }),
        outdated: if world.configuration_outdated { vec![Child::ConfigMap] } else { Vec::new() },
        replicas,
        cluster,
        tls: world.tls.as_ref().map_or_default(|tls| tls.seen(world)),
        rolling_elsewhere: world.rolling_elsewhere.then(|| "other/cluster".to_owned()),
        ..Observed::default()
    }
}

fn pod_seen(world: &World, pod: &Pod) -> PodSeen {
    let (machine, is_scheduled) = (&world.machines[pod.machine], world.has_volume(pod));
    PodSeen {
        uid: Uid(pod.uid.clone()),
        version: ResourceVersion(pod.version()),
        revision: Revision(pod.template.to_string()),
        container: if !is_scheduled {
            Container::NotRunning { reason: "Unschedulable".to_owned() }
        } else if !machine.reports {
            Container::Unknown
        } else if pod.running_since.is_some() {
            Container::Running
        } else {
            Container::NotRunning { reason: "ImagePullBackOff".to_owned() }
        },
        ready: pod.ready,
        terminating: pod.gone_at.is_some(),
        stuck: !pod.ready
            && is_scheduled
            && machine.reports
            && world.now >= pod.not_ready_since.max(pod.running_since.unwrap_or(pod.created_at)) + 60,
        node: is_scheduled.then(|| NodeSeen {
            name: MACHINE_NAMES[pod.machine].to_owned(),
            zone: None,
            is_lost: !machine.reports,
        }),
    }
}

fn answer(world: &World, ordinal: u32, pod: &Pod) -> Answer {
    let machine = &world.machines[pod.machine];
    let Some(disk) = world.disk_at(ordinal).filter(|_| machine.reports) else { return Answer::Silent };
    match &disk.owner {
        DiskOwner::Nobody => Answer::Uninitialised { instance: InstanceId(disk.instance.clone()) },
        DiskOwner::Member { cluster: id, member } => {
            let cluster = &world.clusters[id];
            let (id, leads) = (ClusterId(id.clone()), cluster.leader.is_some() && disk.ahead.is_none());
            if leads && !cluster.records.contains_key(member) {
                return Answer::Removed { cluster: id, member: MemberId(*member) };
            }
            Answer::Member {
                cluster: id,
                member: MemberId(*member),
                instance: InstanceId(disk.instance.clone()),
                sees_leader: leads,
            }
        }
    }
}

/// The cluster of the nodes that answered, as seen by its leader or by the node with the newest configuration.
fn cluster_seen(world: &World, replicas: &BTreeMap<Ordinal, Replica>) -> Option<ClusterSeen> {
    let answered: Vec<(ClusterId, MemberId)> = replicas
        .values()
        .filter_map(|replica| Some((replica.answer.cluster()?.clone(), replica.answer.member()?)))
        .filter(|(id, member)| world.clusters[&id.0].takes_part(member.0))
        .collect();
    let (id, _) = answered.first()?;
    let cluster = &world.clusters[&id.0];
    let leader = cluster.leader.map(MemberId).filter(|leader| answered.contains(&(id.clone(), *leader)));
    Some(ClusterSeen {
        id: id.clone(),
        index: ConfigurationIndex(cluster.index),
        joint: cluster.is_joint(),
        leader,
        members: cluster.records.keys().map(|member| member_seen(world, cluster, *member)).collect(),
        rounds_at_risk: u32::from(cluster.rounds_at_risk_until > world.now),
        limits: BTreeMap::new(),
        upgrade_blockers: Vec::new(),
    })
}

fn member_seen(world: &World, cluster: &Cluster, member: u64) -> MemberSeen {
    let record = &cluster.records[&member];
    let role = if cluster.voters.contains(&member) || cluster.outgoing.contains(&member) {
        Role::Voter
    } else if cluster.learners.contains(&member) {
        Role::Learner
    } else {
        Role::Joining
    };
    MemberSeen {
        id: MemberId(member),
        instance: InstanceId(record.instance.clone()),
        ordinal: Ordinal(record.ordinal),
        role,
        foreign_address: None,
        replaces: record.replaces.map(MemberId),
        active: world.now <= record.heard_at + 2,
        silent: cluster.silence(record, world.now) >= SILENT,
        caught_up: record.caught_up_at.is_some_and(|at| at <= world.now)
            && (cluster.leader == Some(member) || world.memory.offered_by(member) >= world.memory.reserved),
        memory_bytes: world.memory.offered_by(member),
    }
}
