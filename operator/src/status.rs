//! Derives a resource's conditions from an observation and its plan. Pure. Conditions contain neither clocks nor log
//! indexes, so they change only when something happens.

mod degraded;
pub(crate) mod lists;
pub(crate) mod of_resource;
mod stalled;
mod tls;
pub(crate) mod waiting;

use degraded::degraded;
use stalled::stalled;

use crate::{
    desired::Desired,
    ids::{MemberId, Ordinal},
    observed::{Answer, ClusterSeen, MemberSeen, Observed},
    plan::{BlockerCode, Identity, Plan, Situation},
};

/// The seven conditions. Each pass sets all of them, and they follow the rules of kstatus: `Reconciling` and `Stalled`
/// are never true together, and a tool that waits for `Ready` waits until the cluster matches its whole spec.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ConditionKind {
    /// The cluster matches its spec: every voter is Ready, and nothing is left to do. False during a rolling update;
    /// then `Quorate` and `DataReady` show whether the cluster is usable.
    Ready,
    /// The operator is working on the cluster, or waiting for something.
    Reconciling,
    /// The operator cannot continue without manual action.
    Stalled,
    /// A majority of voters sees the leader.
    Quorate,
    /// A majority of voters holds every served round.
    DataReady,
    /// The cluster works with reduced redundancy, or its certificate is about to expire.
    Degraded,
    /// Every connection takes TLS.
    Encrypted,
}

/// The status of a condition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Truth {
    True,
    False,
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    pub kind: ConditionKind,
    pub truth: Truth,
    /// The machine-readable reason, such as `DataLost`.
    pub reason: &'static str,
    pub message: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conditions(pub [Condition; 7]);

/// The reason of `Reconciling`, and later of `Stalled`, while a node does not let the operator in.
pub(crate) const OPERATOR_REFUSED: &str = "OperatorRefused";

/// The message of `Stalled` while the cluster is reconciling. Whether it will need manual action is not known yet.
const STILL_WORKING: &str = "the operator is still working or waiting";

/// A condition's machine-readable reason and human-readable message.
type Explanation = (&'static str, String);

impl ConditionKind {
    /// All conditions, in the order of [`Conditions`].
    pub const ALL: [Self; 7] = [
        Self::Ready,
        Self::Reconciling,
        Self::Stalled,
        Self::Quorate,
        Self::DataReady,
        Self::Degraded,
        Self::Encrypted,
    ];

    /// The value in the status.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "Ready",
            Self::Reconciling => "Reconciling",
            Self::Stalled => "Stalled",
            Self::Quorate => "Quorate",
            Self::DataReady => "DataReady",
            Self::Degraded => "Degraded",
            Self::Encrypted => "Encrypted",
        }
    }
}

impl Truth {
    /// The value in the status.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::True => "True",
            Self::False => "False",
            Self::Unknown => "Unknown",
        }
    }
}

impl Conditions {
    /// Derives the conditions from an observation and its plan.
    pub fn derive(desired: &Desired, observed: &Observed, plan: &Plan) -> Self {
        let situation = Situation { desired, observed, identity: plan.identity.clone() };
        let stalled = stalled(&situation, plan);
        let reconciling = if stalled.is_some() { None } else { reconciling(&situation, plan) };
        let not_stalled = if reconciling.is_some() { STILL_WORKING } else { "no manual action needed" };
        let ready = match stalled.as_ref().or(reconciling.as_ref()) {
            Some(explanation) => (Truth::False, explanation.clone()),
            None => (Truth::True, ready_explanation(&situation)),
        };
        Self([
            condition(ConditionKind::Ready, ready),
            condition(ConditionKind::Reconciling, is_true_if(reconciling, "NothingToDo", "nothing is left to do")),
            condition(ConditionKind::Stalled, is_true_if(stalled, "NotStalled", not_stalled)),
            condition(ConditionKind::Quorate, quorate(&situation)),
            condition(ConditionKind::DataReady, data_ready(&situation)),
            condition(ConditionKind::Degraded, tls::with_certificate(&situation, degraded(&situation))),
            condition(ConditionKind::Encrypted, tls::encrypted(&situation)),
        ])
    }

    /// The conditions of a resource for which the operator cannot plan until the user corrects it. All conditions that
    /// need an observation are unknown.
    pub fn unplanned(reason: &'static str, message: String) -> Self {
        let (explanation, unknown) = ((reason, message.clone()), (Truth::Unknown, (reason, message)));
        Self([
            condition(ConditionKind::Ready, (Truth::False, explanation.clone())),
            condition(ConditionKind::Reconciling, is_true_if(None, "NothingToDo", "nothing is left to do")),
            condition(ConditionKind::Stalled, (Truth::True, explanation)),
            condition(ConditionKind::Quorate, unknown.clone()),
            condition(ConditionKind::DataReady, unknown.clone()),
            condition(ConditionKind::Degraded, unknown.clone()),
            condition(ConditionKind::Encrypted, unknown),
        ])
    }

    /// Marks the cluster as stalled, because its next step was refused and will be refused again.
    #[must_use]
    pub fn stalled_by(self, reason: &'static str, message: String) -> Self {
        let other_explanation = ("NothingToDo", "nothing is left to do".to_owned());
        self.unready((reason, message), ConditionKind::Stalled, (ConditionKind::Reconciling, other_explanation))
    }

    /// Says why the next step was refused, although a later attempt may succeed.
    #[must_use]
    pub fn reconciling_by(self, reason: &'static str, message: String) -> Self {
        let other_explanation = ("NotStalled", STILL_WORKING.to_owned());
        self.unready((reason, message), ConditionKind::Reconciling, (ConditionKind::Stalled, other_explanation))
    }

    /// Sets `Ready` to false and `holds` to true for the same reason, and another condition to false.
    fn unready(
        mut self,
        explanation: Explanation,
        holds: ConditionKind,
        (other, other_explanation): (ConditionKind, Explanation),
    ) -> Self {
        for (kind, state) in [
            (ConditionKind::Ready, (Truth::False, explanation.clone())),
            (other, (Truth::False, other_explanation)),
            (holds, (Truth::True, explanation)),
        ] {
            self.0[kind as usize] = condition(kind, state);
        }
        self
    }

    pub fn get(&self, kind: ConditionKind) -> &Condition {
        &self.0[kind as usize]
    }

    /// Whether this condition is true.
    pub fn holds(&self, kind: ConditionKind) -> bool {
        self.get(kind).truth == Truth::True
    }
}

fn condition(kind: ConditionKind, (truth, (reason, message)): (Truth, Explanation)) -> Condition {
    Condition { kind, truth, reason, message }
}

/// True with the given reason, or else false with the reason `otherwise`.
fn is_true_if(explanation: Option<Explanation>, otherwise: &'static str, message: &str) -> (Truth, Explanation) {
    explanation
        .map_or_else(|| (Truth::False, (otherwise, message.to_owned())), |explanation| (Truth::True, explanation))
}

/// What the operator is doing or waiting for.
fn reconciling(situation: &Situation<'_>, plan: &Plan) -> Option<Explanation> {
    if let Some(next) = plan.next() {
        return Some(("Progressing", next.to_string()));
    }
    if let Some(lockout) = situation.observed.lockout(situation.desired) {
        return Some((OPERATOR_REFUSED, lockout));
    }
    if let Some(message) = upgrade_pending(situation) {
        return Some(("UpgradePending", message));
    }
    if let Some((step, blocker)) = plan.steps.iter().find_map(|step| Some((step, step.blocked_by.as_ref()?))) {
        return Some((blocker.code.as_str(), step.to_string()));
    }
    waited_for(situation)
}

/// The members that keep the leader from raising the cluster version, if there are any.
fn upgrade_pending(situation: &Situation<'_>) -> Option<String> {
    let cluster = situation.observed.led().filter(|cluster| !cluster.upgrade_blockers.is_empty())?;
    let name = |id: &MemberId| match cluster.member(*id) {
        Some(member) => format!("member {id} in {}", situation.desired.pod(member.ordinal)),
        None => format!("member {id}"),
    };
    let names: Vec<_> = cluster.upgrade_blockers.iter().map(name).collect();
    Some(format!(
        "writes wait until the leader can raise the cluster version; start, update or replace {}",
        names.join(" and ")
    ))
}

/// What the cluster is still waiting for although no step is left.
fn waited_for(situation: &Situation<'_>) -> Option<Explanation> {
    let (observed, desired) = (situation.observed, situation.desired);
    if desired.hibernated {
        let pods = observed.replicas.values().filter(|replica| replica.pod.is_some()).count();
        return (pods > 0).then(|| ("Hibernating", format!("{pods} pods are stopping")));
    }
    let Some(cluster) = observed.led() else {
        let known = [Some(format!("no leader answers{}", situation.silence())), situation.disk_faults()];
        let known: Vec<String> = known.into_iter().chain([situation.growing_volume()]).flatten().collect();
        return Some(("NoLeader", known.join("; ")));
    };
    if cluster.joint {
        return Some((BlockerCode::ChangeInFlight.as_str(), "a membership change is in progress".to_owned()));
    }
    if observed.set.as_ref().is_some_and(|set| !set.is_observed) {
        return Some((
            "StatefulSetNotObserved",
            "the StatefulSet controller has not processed the latest change yet".to_owned(),
        ));
    }
    if let Some(grows) = situation.growing_volume() {
        return Some(("VolumesGrow", grows));
    }
    let missing = |ordinal: Ordinal| match cluster.at(ordinal).filter(|member| member.votes()) {
        None => Some(format!("{} does not vote{}", desired.pod(ordinal), situation.silence())),
        Some(voter) if !observed.is_ready(voter) => Some(situation.why_not_ready(voter)),
        Some(_) => None,
    };
    if let Some(missing) = desired.ordinals().find_map(missing) {
        return Some(("VotersNotReady", missing));
    }
    let surplus = observed.replicas.keys().find(|ordinal| !desired.wants(**ordinal));
    surplus.map(|ordinal| ("PlacesNotEmpty", format!("{} still has to be removed", desired.pod(*ordinal))))
}

/// The reason and message of a cluster that matches its spec.
fn ready_explanation(situation: &Situation<'_>) -> Explanation {
    if situation.desired.hibernated {
        return ("Hibernated", "no pod runs, and all volumes are kept, while spec.hibernated is true".to_owned());
    }
    let paused = if situation.desired.paused { "; the operator is paused for this cluster" } else { "" };
    ("AsAskedFor", format!("{} voters are Ready, and nothing is left to do{paused}", situation.desired.replicas))
}

/// Whether a majority of voters sees the leader.
fn quorate(situation: &Situation<'_>) -> (Truth, Explanation) {
    let Some(cluster) = &situation.observed.cluster else { return no_member_answers(situation) };
    let sees_leader = |voter: &&MemberSeen| {
        matches!(situation.observed.answer(voter.ordinal),
            Answer::Member { member, sees_leader: true, .. } if *member == voter.id)
    };
    let (seeing, voters) = (cluster.voters().filter(sees_leader).count(), cluster.voters().count());
    let message = format!("{seeing} of {voters} voters see a leader{}", situation.silence());
    match &situation.identity {
        Identity::Conflict(_) => (Truth::Unknown, ("ClusterIdConflict", "nodes of two clusters answer".to_owned())),
        _ if seeing * 2 > voters => (Truth::True, ("LeaderSeen", message)),
        _ => (Truth::False, ("NoQuorum", message)),
    }
}

/// Whether a majority of voters holds every served round.
fn data_ready(situation: &Situation<'_>) -> (Truth, Explanation) {
    match situation.observed.led() {
        None if situation.observed.cluster.is_none() => no_member_answers(situation),
        None => (Truth::Unknown, ("NoLeader", "only a leader knows which voters hold which rounds".to_owned())),
        Some(ClusterSeen { rounds_at_risk: 0, .. }) => {
            (Truth::True, ("RoundsHeld", "a majority of voters holds every served round".to_owned()))
        }
        Some(_) => {
            let message = "too few voters hold some of the rounds; the others fetch them automatically, unless \
         `silhouettectl cluster status` reports them as lost"
                .to_owned();
            (Truth::False, ("RoundsAtRisk", message))
        }
    }
}

/// If no member answers, the state of a founded cluster is unknown.
fn no_member_answers(situation: &Situation<'_>) -> (Truth, Explanation) {
    match situation.identity {
        Identity::Unknown => (Truth::False, ("NotFounded", "no cluster has been bootstrapped yet".to_owned())),
        _ => (Truth::Unknown, ("NobodyAnswers", "no member answers".to_owned())),
    }
}

#[cfg(test)]
mod tests;
