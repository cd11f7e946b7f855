//! Finds the list that a node or mirror serves for a series: the newest Ready one that it holds. It says so if that may not
//! be the current list. A hashed round is not a list until it has its manifest, and a list in parts is held only if all are.

use std::time::Duration;

use futures::{TryFutureExt as _, future::join_all};
use silhouette_proto::series_of;
use tokio::time::timeout;

use super::{
    finding::{FoundRound, HOLD_WAIT, find_held, hold_within},
    servable::{Form, ServableRound},
};
use crate::{
    access::Caller,
    consensus::ReadyRound,
    error::{ApiError, RoundName},
    ids::RoundId,
    mirror::{Mirror, MirroredRound, OldLists},
    node::{Member, NodeHandle},
};

/// A list, and whether it may be old.
type ServedList = (ServableRound, bool);

/// The list to serve for a series.
pub(super) async fn newest_list(
    node: &NodeHandle,
    caller: &Caller,
    series: &RoundId,
    old_lists: OldLists,
) -> Result<ServedList, ApiError> {
    if let Some(mirror) = node.mirror() {
        return Ok(of_mirror(&mirror, mirror.newest_round(caller, series, old_lists).await?));
    }
    let member = node.member()?;
    let (round, possibly_old) = newest_round(&member, caller, series, catch_up_timeout(node)).await?;
    Ok((round.serve(&member, caller, Form::Table).await?, possibly_old))
}

/// A list that a client has read before, and asks for by name.
pub(super) async fn named_list(node: &NodeHandle, caller: &Caller, name: &RoundName) -> Result<ServedList, ApiError> {
    if let Some(mirror) = node.mirror() {
        return Ok(of_mirror(&mirror, mirror.round(caller, name, OldLists::Accepted).await?));
    }
    let member = node.member()?;
    let mut is_confirmed = catch_up(&member, catch_up_timeout(node)).await;
    let mut round = find_held(&member, caller, name).await?;
    if !round.ready.is_list() && !is_confirmed {
        // A refusal is final, so it must not come from a state that is behind.
        member.read_index().await?;
        (round, is_confirmed) = (find_held(&member, caller, name).await?, true);
    }
    if !round.ready.is_list() {
        return Err(ApiError::RoundNotFound { round: name.clone() });
    }
    let round = with_parts(&member, caller, round).await?;
    let series = series_of(round.ready.id.as_str()).and_then(|(series, _)| series.parse().ok());
    let newest = series.and_then(|series| Some(member.consensus.lists_of_series(&series).first()?.uid));
    let possibly_old = !is_confirmed || newest != Some(round.ready.uid);
    Ok((round.serve(&member, caller, Form::Table).await?, possibly_old))
}

/// Returns a list if this node also holds its parts. Otherwise the error names the members that hold the missing one.
async fn with_parts(member: &Member, caller: &Caller, list: FoundRound) -> Result<FoundRound, ApiError> {
    for &part in list.ready.parts.iter().filter(|part| member.encodings.get(**part).is_none()) {
        find_held(member, caller, &RoundName::Uid(part)).await?;
    }
    Ok(list)
}

fn of_mirror(mirror: &Mirror, round: MirroredRound) -> ServedList {
    let possibly_old = mirror.may_be_old(&round.ready.id);
    (round.into(), possibly_old)
}

/// How long a lookup waits for the leader. After an election timeout, the node would no longer count on it anyway.
fn catch_up_timeout(node: &NodeHandle) -> Duration {
    let raft = &node.settings().configuration.raft;
    raft.tick * raft.election_ticks as u32
}

/// Whether the node has a leader, and catches up with it in time.
async fn catch_up(member: &Member, catch_up_timeout: Duration) -> bool {
    let has_leader = member.consensus.status().borrow().leader.is_some();
    has_leader && matches!(timeout(catch_up_timeout, member.read_index()).await, Ok(Ok(())))
}

/// Finds the round to serve. While there is a leader, the node first catches up with it, for at most `catch_up_timeout`.
/// Otherwise it answers from what it knows, so that a series can be read while a majority is down. If it has encoded the
/// newest round and does not hold it yet, it waits for that just as long.
async fn newest_round(
    member: &Member,
    caller: &Caller,
    series: &RoundId,
    catch_up_timeout: Duration,
) -> Result<(FoundRound, bool), ApiError> {
    caller.check_series(series)?;
    let mut is_confirmed = catch_up(member, catch_up_timeout).await;
    loop {
        let mut rounds = member.consensus.lists_of_series(series);
        rounds.retain(|round| caller.may_look_up(&round.id, round.is_for_list));
        let Some(newest) = rounds.first().cloned() else {
            if is_confirmed {
                return Err(ApiError::SeriesNotFound { series: series.clone() });
            }
            // A refusal is final, so it must not come from a state that is behind.
            member.read_index().await?;
            is_confirmed = true;
            continue;
        };
        let encodings = &member.encodings;
        let is_held = |uid| encodings.get(uid).is_some();
        let is_near = newest.rounds().all(|uid| encodings.is_about_to_hold(uid) || is_held(uid));
        let time_limit = if is_near { catch_up_timeout } else { HOLD_WAIT };
        join_all(newest.rounds().map(|uid| hold_within(member, uid, time_limit))).await;
        let with_encoding = |ready: ReadyRound| Some(FoundRound { held: encodings.get(ready.uid)?, ready });
        if let Some(round) = rounds.into_iter().filter(|list| list.rounds().all(is_held)).find_map(with_encoding) {
            let possibly_old = !is_confirmed || round.ready.uid != newest.uid;
            return Ok((round, possibly_old));
        }
        // This names the members that hold it, unless it has been deleted meanwhile.
        let name = RoundName::Uid(newest.uid);
        match find_held(member, caller, &name).and_then(|list| with_parts(member, caller, list)).await {
            Err(ApiError::RoundNotFound { .. } | ApiError::RoundEnded { .. })
                if member.consensus.state().live_round(newest.uid).is_none() => {}
            answer => return Ok((answer?, !is_confirmed)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        consensus::{
            Consensus,
            tests::{
                cluster::{stop, three},
                commands::{start_named, uid},
                settings,
            },
        },
        encoding::{Encodings, fixture},
        ids::MemberId,
        sealing,
        state::Command,
    };

    /// Seals a list, and lets the leader alone encode it. Returns the leader, and the report that makes a majority.
    async fn encode(leader: &Consensus, list: u8) -> (Member, Command) {
        let encodings = Encodings::start(leader.clone(), fixture::settings()).expect("started");
        leader.propose(start_named(list, &format!("list/{list}"))).await.expect("started");
        sealing::seal(leader, uid(list), 0).await.expect("sealed");
        let reported = || leader.state().live_round(uid(list))?.record.reports.get(&leader.member_id()).copied();
        fixture::until("the leader reports its encoding", || reported().is_some()).await;
        let outcome = reported().expect("reported");
        let report = Command::ReportEncoding { uid: uid(list), reseal: 0, member: MemberId(2), outcome };
        (Member { consensus: leader.clone(), encodings }, report)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_node_waits_for_the_newest_list_only_if_it_has_encoded_it() {
        let nodes = three(settings()).await;
        let leader = nodes[0].consensus();
        let (without_it, report) = encode(leader, 1).await;
        leader.propose(report).await.expect("reported");
        assert!(hold_within(&without_it, uid(1), Duration::from_mins(1)).await);
        without_it.encodings.clone().stop().await;
        // This one never notices that the second list is Ready.
        let (with_it, report) = encode(leader, 2).await;
        with_it.encodings.clone().stop().await;
        leader.propose(report).await.expect("reported");

        let (caller, series) = (Caller::unrestricted(), "list".parse().expect("an id"));
        let lookup = |member| newest_round(member, &caller, &series, Duration::from_hours(1));
        assert!(timeout(10 * HOLD_WAIT, lookup(&with_it)).await.is_err(), "it did not wait");
        let served = timeout(Duration::from_mins(1), lookup(&without_it)).await.expect("it does not wait");
        let (round, possibly_old) = served.expect("a list is served");
        assert_eq!((round.ready.uid, possibly_old), (uid(1), true));
        drop((with_it, without_it));
        stop(nodes).await;
    }
}
