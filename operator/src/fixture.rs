//! Observations for unit tests: a cluster that matches its spec, to which a test makes one change.

use std::collections::BTreeSet;

use silhouette_proto::v1::CheckReason;

use crate::{
    api::Plaintext,
    desired::{Desired, LostMember},
    ids::{ClusterId, ConfigurationIndex, InstanceId, MemberId, Ordinal, ResourceVersion, Revision, Uid},
    observed::{
        Answer, BudgetSeen, ClaimSeen, ClusterSeen, Container, FilesSeen, Fingerprint, MemberSeen, NodeSeen, NodeTls,
        Observed, Origin, PodSeen, PodTls, Replica, Role, SetSeen, SourceSeen, TlsSeen, Validity, VolumeSeen,
    },
    plan::{Plan, plan},
    status::{ConditionKind, Conditions},
};

/// The template revision of the StatefulSet and the pods of a [`Demo`].
pub(crate) const CURRENT_REVISION: &str = "r2";
pub(crate) const OLD_REVISION: &str = "r1";

/// The size of the volumes of a [`Demo`].
pub(crate) const VOLUME_BYTES: u64 = 20 << 30;

/// The cluster `demo`: member 1 in `demo-0`, and so on.
#[derive(Debug, Clone)]
pub(crate) struct Demo {
    pub(crate) desired: Desired,
    pub(crate) observed: Observed,
}

impl Demo {
    /// Only the resource exists.
    pub(crate) fn empty(replicas: u32) -> Self {
        let desired = Desired {
            name: "demo".to_owned(),
            namespace: "graphs".to_owned(),
            uid: "cr".into(),
            replicas,
            volume_bytes: VOLUME_BYTES,
            memory_bytes: 1 << 30,
            storage_class: None,
            spreads_over_zones: false,
            hibernated: false,
            paused: false,
            replace_member: None,
            start_again_without: None,
            tls: None,
            limits: [].into(),
        };
        Self { desired, observed: Observed::default() }
    }

    /// Pods with empty disks.
    pub(crate) fn unfounded(replicas: u32) -> Self {
        let mut demo = Self::empty(replicas);
        demo.observed.set = Some(set(replicas));
        for ordinal in 0..replicas {
            demo.add_blank(ordinal);
        }
        demo
    }

    /// A cluster that matches its spec; `demo-0` is the leader.
    pub(crate) fn settled(replicas: u32) -> Self {
        let mut demo = Self::unfounded(replicas);
        let id = Self::id();
        demo.observed.recorded = Some(id.clone());
        demo.observed.cluster = Some(ClusterSeen {
            id,
            index: ConfigurationIndex(7),
            joint: false,
            leader: Some(MemberId(1)),
            members: Vec::new(),
            rounds_at_risk: 0,
            limits: [].into(),
            upgrade_blockers: Vec::new(),
        });
        for ordinal in 0..replicas {
            demo.add_member(ordinal, u64::from(ordinal) + 1, Role::Voter);
        }
        demo.set_budget(replicas);
        demo
    }

    /// The same with TLS: authority `old` has issued certificate `first`.
    pub(crate) fn secured() -> Self {
        let mut demo = Self::settled(3);
        demo.desired.tls = Some(Plaintext::Refused);
        let report = NodeTls {
            certificate: fingerprint("first"),
            authorities: fingerprints(["old"]),
            accepts_plaintext: false,
            plaintext_callers: 0,
        };
        demo.observed.tls = TlsSeen {
            version: Some("t".into()),
            files: Some(FilesSeen {
                certificate: fingerprint("first"),
                issuer: fingerprint("old"),
                authorities: fingerprints(["old"]),
                expires: 0,
                validity: Validity::Valid,
                is_client_grace_over: true,
                accepts_plaintext: false,
                are_rules_current: true,
            }),
            source: Some(SourceSeen { issuer: fingerprint("old"), authorities: fingerprints(["old"]), is_due: false }),
            is_trust_published: true,
            set_has_tls: Some(true),
            pods: (0..3)
                .map(|ordinal| (Ordinal(ordinal), PodTls { has_tls: true, report: Some(report.clone()) }))
                .collect(),
            ..TlsSeen::default()
        };
        demo
    }

    pub(crate) fn id() -> ClusterId {
        ClusterId::from("c1")
    }

    /// Sets the budget to what this many voters need.
    pub(crate) fn set_budget(&mut self, voters: u32) {
        self.observed.budget = (voters >= 3).then(|| BudgetSeen {
            version: "b".into(),
            min_available: voters - 1,
            released: false,
            is_observed: true,
        });
    }

    /// Adds a pod with an empty disk.
    pub(crate) fn add_blank(&mut self, ordinal: u32) {
        let replica = Replica {
            pod: Some(pod(ordinal)),
            claim: Some(claim(ordinal)),
            answer: blank(ordinal),
            ..Replica::default()
        };
        self.observed.replicas.insert(Ordinal(ordinal), replica);
    }

    /// Adds a member, Ready if it votes.
    pub(crate) fn add_member(&mut self, ordinal: u32, id: u64, role: Role) {
        let instance = InstanceId(format!("disk-of-{id}"));
        let member = MemberSeen {
            id: MemberId(id),
            instance: instance.clone(),
            ordinal: Ordinal(ordinal),
            role,
            foreign_address: None,
            replaces: None,
            active: true,
            silent: false,
            caught_up: true,
            memory_bytes: 1 << 30,
        };
        self.cluster().members.push(member);
        let cluster = Self::id();
        let replica = self.replica(ordinal);
        replica.pod = Some(PodSeen { ready: role == Role::Voter, ..pod(ordinal) });
        replica.claim = Some(ClaimSeen {
            cluster: Some(cluster.clone()),
            member: Some(MemberId(id)),
            origin: Origin::Seen,
            ..claim(ordinal)
        });
        replica.answer = Answer::Member { cluster, member: MemberId(id), instance, sees_leader: true };
    }

    /// Replaces a disk with an empty one, and makes its member silent.
    pub(crate) fn wipe(&mut self, ordinal: u32) {
        let lost = self.observed.member(Ordinal(ordinal)).expect("a member has this ordinal").id;
        self.silence(lost.0);
        self.replica(ordinal).answer = blank(ordinal);
    }

    /// Makes a member report that it is ahead of its leader, which has not noticed its silence yet.
    pub(crate) fn stop_ahead_of_leader(&mut self, ordinal: u32) {
        self.stop(ordinal, CheckReason::AheadOfLeader);
    }

    /// Makes a member report that it has stopped because of its disk.
    pub(crate) fn stop(&mut self, ordinal: u32, reason: CheckReason) {
        let health = &mut self.replica(ordinal).health;
        (health.disk_fault, health.disk_reason) = (Some("see the log".to_owned()), reason);
        self.pod(ordinal).ready = false;
    }

    /// Does what `kubectl silhouette replace` does.
    pub(crate) fn declare_lost(&mut self, id: u64) {
        self.desired.replace_member = Some(LostMember { cluster: Some(Self::id()), member: MemberId(id) });
    }

    /// Makes a member silent.
    pub(crate) fn silence(&mut self, id: u64) {
        let member = self.member(id);
        (member.active, member.silent) = (false, true);
        let ordinal = member.ordinal.0;
        self.replica(ordinal).answer = Answer::Silent;
        self.pod(ordinal).ready = false;
    }

    /// Makes the Kubernetes node of a pod unreachable.
    pub(crate) fn lose_node(&mut self, ordinal: u32) {
        let id = self.observed.member(Ordinal(ordinal)).expect("a member has this ordinal").id;
        self.silence(id.0);
        let pod = self.pod(ordinal);
        pod.container = Container::Unknown;
        pod.node = Some(NodeSeen { name: format!("node-{ordinal}"), zone: None, is_lost: true });
    }

    /// Removes the leader from the observation and from all answers.
    pub(crate) fn lose_leader(&mut self) {
        self.cluster().leader = None;
        for replica in self.observed.replicas.values_mut() {
            if let Answer::Member { sees_leader, .. } = &mut replica.answer {
                *sees_leader = false;
            }
        }
    }

    /// Gives these pods an outdated template.
    pub(crate) fn outdate(&mut self, ordinals: impl IntoIterator<Item = u32>) {
        for ordinal in ordinals {
            self.pod(ordinal).revision = OLD_REVISION.into();
        }
    }

    pub(crate) fn replica(&mut self, ordinal: u32) -> &mut Replica {
        self.observed.replicas.entry(Ordinal(ordinal)).or_default()
    }

    pub(crate) fn pod(&mut self, ordinal: u32) -> &mut PodSeen {
        self.replica(ordinal).pod.as_mut().expect("a pod is there")
    }

    pub(crate) fn claim(&mut self, ordinal: u32) -> &mut ClaimSeen {
        self.replica(ordinal).claim.as_mut().expect("a claim is there")
    }

    pub(crate) fn cluster(&mut self) -> &mut ClusterSeen {
        self.observed.cluster.as_mut().expect("a cluster was seen")
    }

    pub(crate) fn member(&mut self, id: u64) -> &mut MemberSeen {
        let mut members = self.cluster().members.iter_mut();
        members.find(|member| member.id == MemberId(id)).expect("it is a member")
    }

    pub(crate) fn plan(&self) -> Plan {
        plan(&self.desired, &self.observed)
    }

    /// The reason and message of `Stalled`.
    pub(crate) fn stalled(&self) -> String {
        let conditions = Conditions::derive(&self.desired, &self.observed, &self.plan());
        let stalled = conditions.get(ConditionKind::Stalled);
        format!("{}: {}", stalled.reason, stalled.message)
    }

    /// The step that would be carried out, as displayed.
    pub(crate) fn next(&self) -> String {
        self.plan().next().map_or_else(|| "nothing".to_owned(), ToString::to_string)
    }

    /// All steps, as displayed.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.plan().steps.iter().map(ToString::to_string).collect()
    }

    /// The first step with this name, such as `evict/demo-1`, as displayed.
    pub(crate) fn line(&self, short: &str) -> String {
        let plan = self.plan();
        let step = plan.steps.iter().find(|step| step.short() == short);
        step.map_or_else(|| format!("no step is {short}: {:?}", self.lines()), ToString::to_string)
    }
}

pub(crate) fn fingerprint(name: &str) -> Fingerprint {
    Fingerprint::parse(name)
}

pub(crate) fn fingerprints<const COUNT: usize>(names: [&str; COUNT]) -> BTreeSet<Fingerprint> {
    names.map(fingerprint).into()
}

pub(crate) fn set(replicas: u32) -> SetSeen {
    SetSeen {
        uid: "set".into(),
        version: "s".into(),
        replicas,
        revision: CURRENT_REVISION.into(),
        is_observed: true,
        released: false,
        is_outdated: false,
        claim_bytes: Some(VOLUME_BYTES),
        claim_class: None,
        is_claim_metadata_outdated: false,
    }
}

fn pod(ordinal: u32) -> PodSeen {
    PodSeen {
        uid: Uid(format!("pod-{ordinal}")),
        version: ResourceVersion(format!("p{ordinal}")),
        revision: Revision::from(CURRENT_REVISION),
        container: Container::Running,
        ready: false,
        terminating: false,
        stuck: false,
        node: Some(NodeSeen { name: format!("node-{ordinal}"), zone: None, is_lost: false }),
    }
}

fn claim(ordinal: u32) -> ClaimSeen {
    ClaimSeen {
        uid: Uid(format!("claim-{ordinal}")),
        version: ResourceVersion(format!("v{ordinal}")),
        cluster: None,
        member: None,
        index: None,
        origin: Origin::Unknown,
        released: false,
        terminating: false,
        volume: VolumeSeen { requested: Some(VOLUME_BYTES), capacity: Some(VOLUME_BYTES), ..VolumeSeen::default() },
    }
}

fn blank(ordinal: u32) -> Answer {
    Answer::Uninitialised { instance: InstanceId(format!("empty-{ordinal}")) }
}
