//! Finds problems of the cluster as a whole.

use std::collections::{BTreeMap, BTreeSet};

use silhouette_proto::{MINIMUM_VERSION, RECOVERED_CLUSTER_PREFIX};

use super::{Evidence, Finding, Severity, list};
use crate::cluster::{
    members::{ConfigurationDocument, MemberDocument},
    status::{Answer, Node},
};

/// A problem that makes all other findings pointless: no node answers, there is no cluster, or several have one name.
pub(super) fn overriding(evidence: &Evidence<'_>) -> Option<Finding> {
    let mut answers = evidence.answers().peekable();
    if answers.peek().is_none() {
        if let Some(finding) = evidence.nodes.iter().find_map(refuses) {
            return Some(finding);
        }
        return Some(Finding {
            severity: Severity::Error,
            object: "cluster".to_owned(),
            seen: format!("no node answers at {}", endpoints(evidence.nodes).join(", ")),
            matters: "the state of the cluster is unknown",
            advice:
                "pass the client addresses of running nodes, or start the nodes; each logs the address it listens on"
                    .to_owned(),
            command: "silhouettectl cluster status --endpoints HOST:PORT,HOST:PORT,HOST:PORT".to_owned(),
            needs_leader: false,
        });
    }
    if evidence.configuration.is_none() && answers.all(|(_, answer)| answer.role == "uninitialised") {
        return Some(no_cluster(evidence));
    }
    clusters_with_one_name(evidence)
}

/// A node that runs, and does not let this client see its state.
pub(super) fn refuses(node: &Node) -> Option<Finding> {
    let refusal = node.refusal.as_ref()?;
    Some(Finding {
        severity: Severity::Error,
        object: node.endpoint.clone(),
        seen: format!("it does not let this client see its state: {refusal}"),
        matters: "its state is unknown, although it may be healthy",
        advice: "use the certificate of an administrator and the CA of this cluster; if you do, check the node's \
                 --tls-dir"
            .to_owned(),
        command: "silhouettectl cluster status --cacert certs/ca.crt --cert certs/administrator/tls.crt \
                  --key certs/administrator/tls.key"
            .to_owned(),
        needs_leader: false,
    })
}

fn no_cluster(evidence: &Evidence<'_>) -> Finding {
    let silent = endpoints(evidence.nodes.iter().filter(|node| node.answer.is_none()));
    let (advice, command) = if silent.is_empty() {
        // Clusters are formed of an odd number of nodes.
        let size = [5, 3, 1].into_iter().find(|size| *size <= evidence.nodes.len()).unwrap_or_default();
        let endpoints = endpoints(&evidence.nodes[..size]).join(",");
        (
            "if there was a cluster before, these are not its disks: check --data-dir and the mounts, and add any node \
             that still has data to --endpoints; otherwise create one from 1, 3 or 5 of these nodes"
                .to_owned(),
            format!("silhouettectl cluster create --endpoints {endpoints}"),
        )
    } else {
        (
            format!("start {} and check again: there may be a cluster", silent.join(", ")),
            "silhouettectl cluster status".to_owned(),
        )
    };
    Finding {
        severity: Severity::Error,
        object: "cluster".to_owned(),
        seen: "no node that answers belongs to a cluster".to_owned(),
        matters: "rounds cannot be started without a cluster",
        advice,
        command,
        needs_leader: false,
    }
}

/// Several clusters with the same name. They can be told apart because each gave its member ids to other data
/// directories.
fn clusters_with_one_name(evidence: &Evidence<'_>) -> Option<Finding> {
    let members: Vec<_> =
        evidence.answers().filter(|(_, answer)| answer.member_id.is_some() && answer.role != "removed").collect();
    let number = |answer: &Answer| (answer.cluster_id.clone(), answer.member_id);
    let (one, other, answer) = members.iter().enumerate().find_map(|(index, (node, answer))| {
        let is_twin =
            |(_, other): &&(&Node, &Answer)| number(other) == number(answer) && other.instance_id != answer.instance_id;
        members[..index].iter().find(is_twin).map(|(twin, _)| (twin, node, answer))
    })?;
    let id = answer.cluster_id.as_deref().unwrap_or_default();
    let size = if matches!(evidence.nodes.len(), 3 | 5) { evidence.nodes.len() } else { 3 };
    Some(Finding {
        severity: Severity::Error,
        object: format!("cluster/{id}"),
        seen: format!(
            "there are several clusters of this name; {} and {} are in different ones",
            one.endpoint, other.endpoint
        ),
        matters: "a command may reach either of them",
        advice: "several hosts may have created it at the same time; repeat the command that creates it: it changes \
                 nothing, and says which nodes to empty to get a single cluster"
            .to_owned(),
        command: command_to_create(id, evidence.nodes, size),
        needs_leader: false,
    })
}

/// Problems of the cluster.
pub(super) fn findings(evidence: &Evidence<'_>) -> impl Iterator<Item = Finding> {
    let findings = [
        several_clusters,
        no_quorum,
        moved,
        waiting,
        behind_fence,
        no_leader,
        not_formed,
        joint,
        even,
        at_risk,
        blocked,
        upgrade_pending,
        versions,
        upgrade,
    ];
    findings.into_iter().filter_map(|finding| finding(evidence)).chain(lost_rounds(evidence))
}

fn endpoints<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Vec<&'a str> {
    nodes.into_iter().map(|node| node.endpoint.as_str()).collect()
}

/// The command that finishes creating the cluster.
pub(super) fn creation(evidence: &Evidence<'_>) -> String {
    let (id, size) =
        evidence.configuration.map_or(("ID", 3), |known| (known.cluster_id.as_str(), known.initial_members as usize));
    command_to_create(id, evidence.nodes, size)
}

/// The command that shows what a recovery would do. Empty nodes are not discovered, so it names all that answer.
pub(super) fn recovery(evidence: &Evidence<'_>) -> String {
    let answering = endpoints(evidence.answers().map(|(node, _)| node));
    format!("silhouettectl cluster recover --dry-run --endpoints {}", answering.join(","))
}

/// Names the nodes that answer, or else the known ones, if their number is the cluster's size.
fn command_to_create(id: &str, nodes: &[Node], size: usize) -> String {
    let answering = endpoints(nodes.iter().filter(|node| node.answer.is_some()));
    let known = [answering, endpoints(nodes)].into_iter().find(|endpoints| endpoints.len() == size);
    let endpoints = known.unwrap_or_else(|| vec!["HOST:PORT"; size]);
    format!("silhouettectl cluster create --cluster-id {id} --endpoints {}", endpoints.join(","))
}

/// The cluster's name with its kind, such as `cluster/blue`.
fn name(evidence: &Evidence<'_>) -> String {
    evidence.configuration.map_or_else(|| "cluster".to_owned(), |known| format!("cluster/{}", known.cluster_id))
}

fn several_clusters(evidence: &Evidence<'_>) -> Option<Finding> {
    let mut clusters: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (node, answer) in evidence.answers() {
        if let Some(id) = &answer.cluster_id {
            clusters.entry(id).or_default().push(&node.endpoint);
        }
    }
    let known = evidence.configuration.and_then(|known| clusters.get(known.cluster_id.as_str()));
    let endpoints = known.or_else(|| clusters.values().next())?.join(",");
    let named = clusters.iter().map(|(id, nodes)| format!("{id} ({})", nodes.join(", ")));
    let mut advice = "pass endpoints of only one cluster".to_owned();
    if clusters.keys().any(|id| id.starts_with(RECOVERED_CLUSTER_PREFIX)) {
        advice.push_str("; if a recovery has given one up, stop its nodes, and empty their data directories before you use them again");
    }
    (clusters.len() > 1).then(|| Finding {
        severity: Severity::Error,
        object: name(evidence),
        seen: format!("the nodes that answer belong to {} clusters: {}", clusters.len(), list(named)),
        matters: "a command may reach either of them",
        advice,
        command: format!("silhouettectl cluster status --endpoints {endpoints}"),
        needs_leader: false,
    })
}

fn no_quorum(evidence: &Evidence<'_>) -> Option<Finding> {
    let quorum = evidence.quorum().filter(|quorum| !quorum.holds())?;
    let (lost, silent): (Vec<_>, Vec<_>) = evidence.missing_voters().partition(|voter| evidence.is_lost(voter));
    let named = |voters: &[&MemberDocument]| {
        list(voters.iter().map(|voter| format!("{} ({})", voter.member_id, voter.addresses.client)))
    };
    let can_return = quorum.answering + silent.len() >= quorum.needed;
    let mut advice = if can_return {
        format!(
            "start these members with the disks they had; none can be replaced until then: {}; if those disks are lost for \
             good, see cluster recover --help",
            named(&silent)
        )
    } else {
        format!(
            "mount the disks that these members had, and start them: {}; if a majority of the disks is lost for \
             good, recover the cluster from one that is left",
            named(&lost)
        )
    };
    if evidence.answers().any(|(_, answer)| evidence.has_moved(answer)) {
        advice.push_str("; if they run at new addresses, pass these in --endpoints");
    }
    Some(Finding {
        severity: Severity::Error,
        object: name(evidence),
        seen: format!("{} of {} voters answer, and a majority is {}", quorum.answering, quorum.voters, quorum.needed),
        matters: "nothing can be started, published or sealed until a majority is back; Ready rounds can still be read",
        advice,
        command: if can_return { "silhouettectl cluster members".to_owned() } else { recovery(evidence) },
        needs_leader: false,
    })
}

/// Members whose addresses have changed, so that they and the others cannot find each other.
fn moved(evidence: &Evidence<'_>) -> Option<Finding> {
    let moved: Vec<_> = evidence.answers().filter(|(_, answer)| evidence.has_moved(answer)).collect();
    // The other cluster may have been recovered from this one, which must then not continue.
    if moved.is_empty() || !evidence.has_quorum() || several_clusters(evidence).is_some() {
        return None;
    }
    let numbers = list(moved.iter().filter_map(|(_, answer)| answer.member_id).collect::<BTreeSet<_>>());
    let members = evidence.answers().filter(|(_, answer)| evidence.lists(answer)).map(|(node, _)| node);
    Some(Finding {
        severity: Severity::Error,
        object: name(evidence),
        seen: format!("members that cannot find a leader have other addresses than the cluster knows: {numbers}"),
        matters: if evidence.has_leader() {
            "their votes do not count until they find the others"
        } else {
            "nothing can be started, published or sealed until they find each other; Ready rounds can still be read"
        },
        advice: "send them the addresses of the others; once is enough".to_owned(),
        command: format!("silhouettectl cluster reconnect --endpoints {}", endpoints(members).join(",")),
        needs_leader: false,
    })
}

/// Nodes that wait for a leader to admit them while no voter answers.
pub(super) fn waiting(evidence: &Evidence<'_>) -> Option<Finding> {
    let mut members = evidence.answers().filter(|(_, answer)| answer.cluster_id.is_some()).peekable();
    members.peek()?;
    if evidence.configuration.is_some() || evidence.has_leader() || members.any(|(_, answer)| answer.role != "joining")
    {
        return None;
    }
    Some(Finding {
        severity: Severity::Error,
        object: name(evidence),
        seen: "the nodes that answer are waiting to join it, and no voter answers".to_owned(),
        matters: "they serve no requests until a leader admits them",
        advice:
            "start the voters, or pass their endpoints as well; if the cluster was never completed and the disk of \
                 its first node is lost, empty the data directories of the others and create it again"
                .to_owned(),
        command: "silhouettectl cluster status --endpoints HOST:PORT,HOST:PORT,HOST:PORT".to_owned(),
        needs_leader: false,
    })
}

/// No sound voter can be elected, because a fenced member has a longer log than all that answer.
fn behind_fence(evidence: &Evidence<'_>) -> Option<Finding> {
    let answers = evidence.own_answers().map(|(_, answer)| answer);
    let voters = answers.filter(|answer| matches!(answer.role.as_str(), "voter" | "leader"));
    let (fenced, sound): (Vec<_>, Vec<_>) = voters.partition(|voter| voter.fence.is_some());
    let fenced = fenced.into_iter().max_by_key(|voter| voter.last_index)?;
    let longest = sound.iter().map(|voter| voter.last_index).max()?;
    let has_sound_leader = sound.iter().any(|voter| voter.leader_id.is_some() && voter.leader_id != fenced.member_id);
    if has_sound_leader || longest >= fenced.last_index || !evidence.has_quorum() {
        return None;
    }
    let advice = if longest + 1 < fenced.first_index {
        "they need a snapshot, which a fenced member does not send: start the missing voters with the disks they had"
    } else {
        "after ten election timeouts it sends them its log and hands over: check again, or start the missing voters"
    };
    Some(Finding {
        severity: Severity::Error,
        object: name(evidence),
        seen: format!("member {} is fenced, and the other voters that answer have shorter logs", fenced.member_id?),
        matters: "nothing can be started, published or sealed until one of them has caught up and is elected",
        advice: advice.to_owned(),
        command: "silhouettectl cluster status".to_owned(),
        needs_leader: false,
    })
}

/// Whether at least half of the voters that answer cannot write. Each of them has its own finding.
fn lacks_working_disks(evidence: &Evidence<'_>) -> bool {
    let voters = evidence.own_answers().map(|(_, answer)| answer).filter(|answer| answer.role == "voter");
    let (failed, working): (Vec<_>, Vec<_>) = voters.partition(|voter| voter.cannot_write());
    !failed.is_empty() && failed.len() >= working.len()
}

fn no_leader(evidence: &Evidence<'_>) -> Option<Finding> {
    let members = evidence.answers().any(|(_, answer)| answer.cluster_id.is_some());
    let is_explained = || {
        !evidence.has_quorum()
            || lacks_working_disks(evidence)
            || [moved, waiting, behind_fence].iter().any(|cause| cause(evidence).is_some())
    };
    if !members || (evidence.has_leader() && evidence.configuration.is_some()) || is_explained() {
        return None;
    }
    Some(Finding {
        severity: Severity::Error,
        object: name(evidence),
        seen: match evidence.quorum() {
            Some(quorum) => format!("{} of {} voters answer, but none knows a leader", quorum.answering, quorum.voters),
            None => "no node that answers knows the leader and the members".to_owned(),
        },
        matters: "nothing can be started, published or sealed until they elect one; Ready rounds can still be read",
        advice: "an election takes seconds: check again; if there still is no leader, the members cannot reach each \
                 other's PEER-ADDR"
            .to_owned(),
        command: "silhouettectl cluster members".to_owned(),
        needs_leader: false,
    })
}

fn not_formed(evidence: &Evidence<'_>) -> Option<Finding> {
    let configuration =
        evidence.configuration.filter(|configuration| !configuration.formed && evidence.has_quorum())?;
    let voters = evidence.quorum().map_or(0, |quorum| quorum.voters);
    Some(Finding {
        severity: Severity::Error,
        object: name(evidence),
        seen: format!("it has {voters} of its {} initial voters", configuration.initial_members),
        matters: "no round can be started until all of them have joined",
        advice: "repeat the command that creates it; it continues where it stopped, or says what is wrong".to_owned(),
        command: creation(evidence),
        needs_leader: false,
    })
}

fn joint(evidence: &Evidence<'_>) -> Option<Finding> {
    evidence.configuration.filter(|configuration| configuration.joint)?;
    Some(Finding {
        severity: Severity::Warning,
        object: name(evidence),
        seen: "a membership change is not finished".to_owned(),
        matters: "until it is, agreement needs a majority of the old voters and one of the new voters, and no other \
                  membership change is accepted",
        advice: "it takes moments: check again; if it persists, a majority of the old or of the new voters is missing"
            .to_owned(),
        command: "silhouettectl cluster members".to_owned(),
        needs_leader: false,
    })
}

fn even(evidence: &Evidence<'_>) -> Option<Finding> {
    let quorum = evidence.quorum().filter(|quorum| quorum.voters > 0 && quorum.voters.is_multiple_of(2))?;
    // While one member replaces another, both vote for a moment. Missing voters and members that do not vote yet have
    // their own findings, whose commands change the number.
    let is_explained =
        || evidence.missing_voters().next().is_some() || evidence.members().any(|member| member.state != "voter");
    if evidence.configuration.is_none_or(|configuration| configuration.joint) || is_explained() {
        return None;
    }
    Some(Finding {
        severity: Severity::Warning,
        object: name(evidence),
        seen: format!("it has {} voters, an even number", quorum.voters),
        matters: "it tolerates no more failures than with one voter fewer, and each write waits for one more",
        advice: "add a node, or remove a member".to_owned(),
        command: "silhouettectl cluster add HOST:PORT".to_owned(),
        needs_leader: true,
    })
}

fn lost_rounds(evidence: &Evidence<'_>) -> impl Iterator<Item = Finding> {
    evidence.leader().into_iter().flat_map(|leader| &leader.lost_rounds).map(|id| Finding {
        severity: Severity::Error,
        object: format!("round/{id}"),
        seen: "it is lost: no member has its encoding, and its pairs are erased".to_owned(),
        matters: "lookups in it fail; if it is the newest list of a series, readers get an error, or the list before it with \
                  a warning",
        advice: "check the members' disks, publish its content again, and then delete it".to_owned(),
        command: format!("silhouettectl round delete {id}"),
        needs_leader: true,
    })
}

fn at_risk(evidence: &Evidence<'_>) -> Option<Finding> {
    let leader = evidence.leader()?;
    let rounds = (leader.rounds_at_risk as usize).saturating_sub(leader.lost_rounds.len());
    (rounds > 0).then(|| Finding {
        severity: Severity::Warning,
        object: name(evidence),
        seen: format!("{rounds} of its Ready rounds are held by less than a majority of the voters"),
        matters: "after the next failure there may be no node that can answer lookups in them",
        advice: "members fetch missing rounds by themselves; replace any member that is fenced".to_owned(),
        command: "silhouettectl round list".to_owned(),
        needs_leader: true,
    })
}

fn blocked(evidence: &Evidence<'_>) -> Option<Finding> {
    let leader = evidence.leader().filter(|leader| leader.blocking_rounds > 0)?;
    let (severity, matters) = if leader.blocks_all_rounds {
        (Severity::Error, "they have reached the limit on open rounds, so every new round is refused")
    } else {
        // Only a leader of 0.10 reports this.
        (Severity::Warning, "they leave no room for another round of their size")
    };
    Some(Finding {
        severity,
        object: name(evidence),
        seen: format!("none of its {} Open rounds is getting publications", leader.blocking_rounds),
        matters,
        advice: "start their missing workers, or end them with `round seal` or `round delete`; a round with --deadline ends \
                 by itself"
            .to_owned(),
        command: "silhouettectl round list -o wide".to_owned(),
        needs_leader: true,
    })
}

/// The leader cannot raise the cluster to the lowest version at which it accepts writes.
fn upgrade_pending(evidence: &Evidence<'_>) -> Option<Finding> {
    let version = evidence.configuration.map(|known| known.version).filter(|version| *version < MINIMUM_VERSION)?;
    let members = match &evidence.leader()?.upgrade_blocker_ids[..] {
        [] => return None,
        [member] => format!("member {member}"),
        members => format!("members {}", list(members)),
    };
    Some(Finding {
        severity: Severity::Error,
        object: name(evidence),
        seen: format!("it has version {version}, and cannot be raised to {MINIMUM_VERSION} because of {members}"),
        matters: "writes wait until the version is raised; Ready rounds can still be read",
        advice:
            "start each such member if it is down, update it if it runs an old release, or replace it with cluster \
                 add --replaces; the leader then raises the version by itself"
                .to_owned(),
        command: "silhouettectl cluster members".to_owned(),
        needs_leader: false,
    })
}

fn versions(evidence: &Evidence<'_>) -> Option<Finding> {
    let versions = running(evidence);
    let upgrade = evidence.configuration.and_then(|known| known.upgrade.as_ref());
    let late = upgrade.map(|upgrade| &upgrade.waits_for).filter(|members| !members.is_empty());
    (versions.len() > 1 && upgrade_pending(evidence).is_none()).then(|| Finding {
        severity: Severity::Warning,
        object: name(evidence),
        seen: format!("its nodes run different versions: {}", list(&versions)),
        matters: "the features of a newer version are used only once every member supports it",
        advice: match late {
            Some(members) => {
                format!("finish the update, one node at a time; members {} still need it", list(members))
            }
            None => "finish the update, one node at a time".to_owned(),
        },
        command: "silhouettectl version".to_owned(),
        needs_leader: false,
    })
}

/// The program versions that the nodes run.
fn running<'a>(evidence: &Evidence<'a>) -> BTreeSet<&'a str> {
    evidence.answers().map(|(_, answer)| answer.version.as_str()).collect()
}

/// Says that nodes can still be downgraded, while the leader waits before it raises the version. That is not a problem.
pub(crate) fn way_back(known: &ConfigurationDocument) -> Option<String> {
    let (version, upgrade) = (known.version, known.upgrade.as_ref()?);
    (version >= MINIMUM_VERSION && upgrade.waits_for.is_empty()).then(|| {
        format!(
            "the cluster has version {version}, so its nodes can still go back to the earlier release. The leader raises it to {} \
             after upgrade.delay, by default an hour; `silhouettectl cluster upgrade` does so now",
            upgrade.version
        )
    })
}

/// From the minimum version on, waiting for the next one is normal, and only gets a note.
fn upgrade(evidence: &Evidence<'_>) -> Option<Finding> {
    let known = evidence.configuration.filter(|known| known.version < MINIMUM_VERSION)?;
    let upgrade = known.upgrade.as_ref().filter(|upgrade| upgrade.waits_for.is_empty())?;
    // An unfinished update has to be finished first.
    if running(evidence).len() > 1 || upgrade_pending(evidence).is_some() {
        return None;
    }
    Some(Finding {
        severity: Severity::Warning,
        object: name(evidence),
        seen: format!("it has version {}, and all of its members support version {}", known.version, upgrade.version),
        matters: "a leader that runs this release accepts no writes at such a low version",
        advice: "such a leader raises the version by itself within seconds; under an earlier one, raise it before you update"
            .to_owned(),
        command: "silhouettectl cluster upgrade".to_owned(),
        needs_leader: true,
    })
}
