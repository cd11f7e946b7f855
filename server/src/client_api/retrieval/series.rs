//! Finds the round that a node serves for a series: the newest Ready one that it holds.

use std::{sync::Arc, time::Duration};

use tokio::time::timeout;

use super::{HOLD_WAIT, ServableRound, hold_within, servable_round};
use crate::{
    access::Caller,
    consensus::ReadyRound,
    encoding::HeldRound,
    error::{ApiError, RoundName},
    ids::{RoundId, RoundUid},
    node::Member,
    state::EncodingProgress,
};

/// Finds the round to serve. While there is a leader, the node first catches up with it, and then waits until it holds
/// the newest round if it has encoded that, each for at most `patience`. Otherwise it answers from what it knows, so
/// that a series can be read while a majority is down.
pub(super) async fn newest_round(
    member: &Member,
    caller: &Caller,
    series: &RoundId,
    patience: Duration,
) -> Result<ServableRound<Arc<HeldRound>>, ApiError> {
    caller.check_series(series)?;
    let has_leader = member.consensus.status().borrow().leader.is_some();
    let mut is_confirmed = has_leader && matches!(timeout(patience, member.read_index()).await, Ok(Ok(())));
    loop {
        let mut rounds = member.consensus.ready_rounds_of_series(series);
        rounds.retain(|round| caller.may_see(&round.id));
        let Some(newest) = rounds.first().map(|round| round.uid) else {
            if is_confirmed {
                return Err(ApiError::SeriesNotFound { series: series.clone() });
            }
            // A refusal is final, so it must not come from a state that is behind.
            member.read_index().await?;
            is_confirmed = true;
            continue;
        };
        if !hold_within(member, newest, HOLD_WAIT).await && is_confirmed && has_encoded(member, newest) {
            hold_within(member, newest, patience).await;
        }
        let with_encoding = |ready: ReadyRound| Some(ServableRound { held: member.encodings.get(ready.uid)?, ready });
        if let Some(round) = rounds.into_iter().find_map(with_encoding) {
            return Ok(round);
        }
        // This names the members that hold it, unless it has been deleted meanwhile.
        match servable_round(member, caller, &RoundName::Uid(newest)).await {
            Err(ApiError::RoundNotFound { .. }) => {}
            answer => return answer,
        }
    }
}

/// Whether this node has reported the agreed encoding of a round, and so is about to hold it.
fn has_encoded(member: &Member, uid: RoundUid) -> bool {
    let state = member.consensus.state();
    let progress = state.live_round(uid).map(|round| round.encoding_progress(member.consensus.member_id()));
    progress == Some(EncodingProgress::Encoded)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        consensus::tests::{
            Node,
            cluster::stop,
            commands::{start_named, uid},
            settings,
        },
        encoding::{Encodings, fixture},
        sealing,
    };

    async fn publish(member: &Member, list: u8) {
        member.consensus.propose(start_named(list, &format!("list/{list}"))).await.expect("started");
        sealing::seal(&member.consensus, uid(list), 0).await.expect("sealed");
        member.encodings.held().wait_for(|held| held.contains(&uid(list))).await.expect("it is held");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_node_that_has_encoded_the_newest_list_waits_for_it_before_it_serves_an_older_one() {
        let node = Node::bootstrap(&Arc::default(), 1, settings());
        node.wait_to_lead().await;
        let consensus = node.consensus().clone();
        let start = || Member {
            consensus: consensus.clone(),
            encodings: Encodings::start(consensus.clone(), fixture::settings()).expect("started"),
        };
        // The state says that the node has encoded both lists, but `late` never gets to hold the second.
        let late = start();
        publish(&late, 1).await;
        late.encodings.clone().stop().await;
        let other = start();
        publish(&other, 2).await;

        let (caller, series) = (Caller::unrestricted(), "list".parse().expect("an id"));
        let patient = newest_round(&late, &caller, &series, Duration::from_hours(1));
        assert!(timeout(10 * HOLD_WAIT, patient).await.is_err(), "it did not wait");
        let served = newest_round(&late, &caller, &series, 10 * HOLD_WAIT).await.expect("a list is served");
        assert_eq!(served.ready.uid, uid(1));
        other.encodings.clone().stop().await;
        drop((late, other, consensus));
        stop(vec![node]).await;
    }
}
