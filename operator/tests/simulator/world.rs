//! The simulated state: the resource, its objects, machines, disks and clusters. Time advances in seconds.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use silhouette_operator::observed::Origin;

use crate::{rounds::Memory, storage::Mistakes, tls::Tls};

/// Preconditions that are checked before a step changes anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Precondition {
    SetVersion,
    BudgetVersion,
    ClaimVersion,
    PodUid,
    PodVersion,
    Instance,
    Index,
}

/// The state of one schedule.
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own, not a state of one thing")]
pub(crate) struct World {
    pub(crate) now: u64,
    pub(crate) rng: Rng,
    pub(crate) resource: Resource,
    pub(crate) set: Option<Set>,
    pub(crate) pods: BTreeMap<u32, Pod>,
    pub(crate) claims: BTreeMap<u32, Claim>,
    pub(crate) budget: Option<Budget>,
    /// Whether the user has deleted the budget.
    pub(crate) budget_is_deleted: bool,
    /// Until then, the budget's controller processes no changes.
    pub(crate) budget_lags_until: u64,
    /// When the user last deleted the budget, directly or with the resource.
    pub(crate) budget_deleted_at: Option<u64>,
    pub(crate) machines: Vec<Machine>,
    /// By the claim's uid.
    pub(crate) disks: BTreeMap<String, Disk>,
    pub(crate) clusters: BTreeMap<String, Cluster>,
    /// Templates whose image does not exist.
    pub(crate) bad_templates: BTreeSet<u32>,
    /// Whether another cluster is rolling because of an upgrade of the operator.
    pub(crate) rolling_elsewhere: bool,
    /// Whether the ConfigMap differs from the spec's.
    pub(crate) configuration_outdated: bool,
    /// The desired number of pods, and since when.
    pub(crate) desired_replicas: (u32, u64),
    /// Ordinals whose pod is not Ready, and since when.
    pub(crate) unready: BTreeMap<u32, u64>,
    pub(crate) hanging: usize,
    /// The certificates, in schedules with TLS.
    pub(crate) tls: Option<Tls>,
    /// The mistyped classes and sizes, in schedules that have them.
    pub(crate) mistakes: Option<Mistakes>,
    pub(crate) memory: Memory,
    /// A precondition that is not checked, to show what it prevents.
    pub(crate) unchecked: Option<Precondition>,
    /// Number of events, by name.
    pub(crate) events: BTreeMap<&'static str, u32>,
    pub(crate) counter: u64,
    pub(crate) log: Vec<String>,
    pub(crate) print: bool,
}

/// The `SilhouetteCluster`.
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Resource {
    pub(crate) uid: String,
    pub(crate) replicas: u32,
    /// The size of each volume, in GiB.
    pub(crate) size: u64,
    /// The `StorageClass`, by number.
    pub(crate) class: u64,
    /// Whether the user changes the class in this schedule.
    pub(crate) changes_class: bool,
    pub(crate) paused: bool,
    pub(crate) hibernated: bool,
    /// When the user last ended hibernation.
    pub(crate) woken_at: u64,
    /// The template of the current spec.
    pub(crate) template: u32,
    pub(crate) replace_member: Option<u64>,
    pub(crate) start_again_without: Option<String>,
    /// `status.clusterId`.
    pub(crate) recorded: Option<String>,
    pub(crate) exists: bool,
}

/// The StatefulSet: `Parallel`, `OnDelete`, claims retained.
#[derive(Debug)]
pub(crate) struct Set {
    pub(crate) uid: String,
    pub(crate) version: u64,
    pub(crate) replicas: u32,
    pub(crate) released: bool,
    pub(crate) template: u32,
    /// The size of new claims, in GiB.
    pub(crate) claim_size: u64,
    pub(crate) claim_class: u64,
    /// The replicas and template that its controller has processed.
    pub(crate) processed: (u32, u32),
    pub(crate) changed_at: u64,
}

pub(crate) struct Pod {
    pub(crate) uid: String,
    pub(crate) template: u32,
    pub(crate) machine: usize,
    pub(crate) claim: String,
    pub(crate) created_at: u64,
    /// When the server process started; `None` while it is not running.
    pub(crate) running_since: Option<u64>,
    /// As reported by the API server.
    pub(crate) ready: bool,
    pub(crate) not_ready_since: u64,
    /// When the pod will be gone.
    pub(crate) gone_at: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct Claim {
    pub(crate) uid: String,
    pub(crate) version: u64,
    /// The uid of the StatefulSet that created it.
    pub(crate) set: String,
    /// The bytes that it asks for.
    pub(crate) size: u64,
    /// The bytes that its volume has; `None` until there is one.
    pub(crate) capacity: Option<u64>,
    pub(crate) class: u64,
    pub(crate) cluster: Option<String>,
    pub(crate) member: Option<u64>,
    pub(crate) index: Option<u64>,
    pub(crate) origin: Origin,
    pub(crate) released: bool,
    /// Whether the user had declared its member lost, or it could move, when the claim was released.
    pub(crate) given_up: bool,
    pub(crate) terminating: bool,
    /// Since when the claim has been released or deleted.
    pub(crate) released_since: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct Budget {
    pub(crate) version: u64,
    pub(crate) min_available: u32,
    pub(crate) released: bool,
    /// The status that its controller has written, and for which spec.
    pub(crate) status: BudgetStatus,
}

#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct BudgetStatus {
    pub(crate) min_available: Option<u32>,
    pub(crate) healthy: u32,
    pub(crate) allowed: u32,
}

pub(crate) struct Machine {
    /// Whether its kubelet reports. If not, its containers continue to run.
    pub(crate) reports: bool,
    /// Whether the machine is powered on.
    pub(crate) is_on: bool,
    /// Whether new pods must avoid it.
    pub(crate) is_cordoned: bool,
    pub(crate) back_at: Option<u64>,
}

#[derive(Debug, Clone)]
pub(crate) struct Disk {
    /// Whether the disk is unusable.
    pub(crate) is_lost: bool,
    /// Whether its member only votes, because its pairs are wrong.
    pub(crate) is_fenced: bool,
    pub(crate) instance: String,
    pub(crate) owner: DiskOwner,
    /// The Ready rounds that it holds, each named by the time of its publication.
    pub(crate) rounds: BTreeSet<u64>,
    /// Set if a majority of the other disks has gone back to an earlier time. Its member then takes no part in the cluster.
    pub(crate) ahead: Option<Ahead>,
}

/// What a node shows that is ahead of its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ahead {
    /// No leader calls it, so it runs with the configuration of this index.
    Running {
        index: u64,
    },
    Stopped,
}

impl Disk {
    pub(crate) fn empty(instance: String) -> Self {
        Self {
            is_lost: false,
            is_fenced: false,
            instance,
            owner: DiskOwner::Nobody,
            rounds: BTreeSet::new(),
            ahead: None,
        }
    }
}

/// What a node reports about its disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum DiskOwner {
    Nobody,
    Member { cluster: String, member: u64 },
}

impl DiskOwner {
    /// Whether the disk belongs to this member.
    pub(crate) fn is(&self, cluster: &str, member: u64) -> bool {
        matches!(self, Self::Member { cluster: id, member: number } if id == cluster && *number == member)
    }
}

#[derive(Debug, Default, Clone)]
pub(crate) struct Cluster {
    pub(crate) index: u64,
    pub(crate) voters: BTreeSet<u64>,
    pub(crate) outgoing: BTreeSet<u64>,
    pub(crate) learners: BTreeSet<u64>,
    pub(crate) records: BTreeMap<u64, Record>,
    pub(crate) last_member: u64,
    pub(crate) leader: Option<u64>,
    pub(crate) leader_since: u64,
    pub(crate) election_at: Option<u64>,
    pub(crate) joint_since: u64,
    pub(crate) bootstraps: u32,
    /// Until when only a minority holds some rounds.
    pub(crate) rounds_at_risk_until: u64,
}

/// A member that was not removed.
#[derive(Debug, Clone)]
pub(crate) struct Record {
    pub(crate) instance: String,
    pub(crate) ordinal: u32,
    pub(crate) replaces: Option<u64>,
    pub(crate) heard_at: u64,
    pub(crate) caught_up_at: Option<u64>,
}

impl Machine {
    fn new() -> Self {
        Self { reports: true, is_on: true, is_cordoned: false, back_at: None }
    }
}

pub(crate) const MACHINE_NAMES: [&str; 5] = ["machine-0", "machine-1", "machine-2", "machine-3", "machine-4"];

impl World {
    pub(crate) fn new(seed: u64, print: bool) -> Self {
        let mut rng = Rng::with_seed(seed);
        let replicas = [1, 3, 3, 3, 5][rng.usize(..5)];
        let mut world = Self {
            now: 0,
            rng,
            resource: Resource {
                uid: String::new(),
                replicas,
                size: 10,
                class: 0,
                changes_class: seed % 8 == 7,
                paused: false,
                hibernated: false,
                woken_at: 0,
                template: 1,
                replace_member: None,
                start_again_without: None,
                recorded: None,
                exists: true,
            },
            set: None,
            pods: BTreeMap::new(),
            claims: BTreeMap::new(),
            budget: None,
            budget_is_deleted: false,
            budget_lags_until: 0,
            budget_deleted_at: None,
            machines: MACHINE_NAMES.iter().map(|_| Machine::new()).collect(),
            disks: BTreeMap::new(),
            clusters: BTreeMap::new(),
            bad_templates: BTreeSet::new(),
            rolling_elsewhere: false,
            configuration_outdated: true,
            desired_replicas: (replicas, 0),
            unready: BTreeMap::new(),
            hanging: 0,
            tls: Tls::of(seed),
            mistakes: Mistakes::of(seed),
            memory: Memory::default(),
            unchecked: None,
            events: BTreeMap::new(),
            counter: 0,
            log: Vec::new(),
            print,
        };
        world.resource.uid = world.unique_name("cr");
        world
    }

    pub(crate) fn unique_name(&mut self, kind: &str) -> String {
        self.counter += 1;
        format!("{kind}{}", self.counter)
    }

    pub(crate) fn version(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    pub(crate) fn log_event(&mut self, what: impl Into<String>) {
        let line = format!("{:5} {}", self.now, what.into());
        if self.print {
            println!("{line}");
        }
        self.log.push(line);
    }

    /// Counts an event, so that missing ones are noticed.
    pub(crate) fn count(&mut self, name: &'static str) {
        *self.events.entry(name).or_default() += 1;
    }

    /// Whether a precondition holds. One that is not checked always holds.
    pub(crate) fn holds(&self, precondition: Precondition, holds: bool) -> bool {
        holds || self.unchecked == Some(precondition)
    }

    /// Returns true on average once in `seconds`.
    pub(crate) fn once_in(&mut self, seconds: u64) -> bool {
        self.rng.u64(..seconds) == 0
    }

    /// Whether a pod's process runs, independent of what the API server knows.
    pub(crate) fn is_up(&self, pod: &Pod) -> bool {
        pod.running_since.is_some() && self.machines[pod.machine].is_on
    }

    /// Whether a pod's claim has a volume. Until then the pod is not scheduled, and does not protect the claim.
    pub(crate) fn has_volume(&self, pod: &Pod) -> bool {
        self.claims.values().any(|claim| claim.uid == pod.claim && claim.capacity.is_some())
    }

    /// The disk of the process with this ordinal.
    pub(crate) fn disk_at(&self, ordinal: u32) -> Option<&Disk> {
        let pod = self.pods.get(&ordinal).filter(|pod| self.is_up(pod))?;
        self.disks.get(&pod.claim)
    }

    /// The ordinals at which a member's process runs.
    pub(crate) fn ordinals_of(&self, cluster: &str, member: u64) -> Vec<u32> {
        let pods = self.pods.keys().copied();
        let is_of_member = |disk: &Disk| disk.ahead.is_none() && disk.owner.is(cluster, member);
        pods.filter(|ordinal| self.disk_at(*ordinal).is_some_and(is_of_member)).collect()
    }

    /// Whether a member's process runs.
    pub(crate) fn is_member_up(&self, cluster: &str, member: u64) -> bool {
        !self.ordinals_of(cluster, member).is_empty()
    }

    /// Whether a member only votes.
    pub(crate) fn is_fenced(&self, cluster: &str, member: u64) -> bool {
        self.disks.values().any(|disk| disk.is_fenced && disk.owner.is(cluster, member))
    }

    /// The cluster and the member that the disk at an ordinal belongs to, if it is still a member.
    pub(crate) fn member_at(&self, ordinal: u32) -> Option<(&str, u64)> {
        match &self.disk_at(ordinal).filter(|disk| disk.ahead.is_none())?.owner {
            DiskOwner::Member { cluster, member } if self.clusters[cluster].records.contains_key(member) => {
                Some((cluster, *member))
            }
            _ => None,
        }
    }

    /// Clusters with data on a disk that is bound to a claim.
    pub(crate) fn clusters_on_disks(&self) -> BTreeSet<&str> {
        let disks = self.claims.values().filter_map(|claim| self.disks.get(&claim.uid));
        disks
            .filter_map(|disk| match &disk.owner {
                DiskOwner::Member { cluster, member } if self.clusters[cluster].records.contains_key(member) => {
                    Some(cluster.as_str())
                }
                _ => None,
            })
            .collect()
    }
}

impl Pod {
    /// The pod's resource version, which changes with its status.
    pub(crate) fn version(&self) -> String {
        format!("{:?}/{}/{:?}", self.running_since, self.ready, self.gone_at)
    }
}

impl Cluster {
    /// Whether the members for which `holds` returns true are a majority; in both configurations while two are in
    /// force.
    pub(crate) fn has_majority(&self, holds: impl Fn(u64) -> bool) -> bool {
        let majority = |voters: &BTreeSet<u64>| voters.iter().filter(|voter| holds(**voter)).count() * 2 > voters.len();
        majority(&self.voters) && (self.outgoing.is_empty() || majority(&self.outgoing))
    }

    /// Whether the cluster was founded elsewhere.
    pub(crate) fn is_foreign(&self) -> bool {
        self.bootstraps == 0
    }

    pub(crate) fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    pub(crate) fn set_leader(&mut self, leader: u64, now: u64) {
        if self.leader != Some(leader) {
            (self.leader, self.leader_since) = (Some(leader), now);
        }
    }

    /// Seconds for which the current leader has not heard from a member.
    pub(crate) fn silence(&self, record: &Record, now: u64) -> u64 {
        now - record.heard_at.max(self.leader_since).min(now)
    }

    pub(crate) fn takes_part(&self, member: u64) -> bool {
        self.voters.contains(&member) || self.outgoing.contains(&member) || self.learners.contains(&member)
    }
}
