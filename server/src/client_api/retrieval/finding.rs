//! Finds a Ready round that this node holds, or the reason why it has none.

use std::{sync::Arc, time::Duration};

use tokio::time::timeout;

use crate::{
    access::Caller,
    client_api::find_round,
    consensus::ReadyRound,
    encoding::HeldRound,
    error::{ApiError, RoundName},
    ids::{MemberId, RoundUid},
    node::Member,
    state::{AgreedEncoding, Phase, Round, State},
};

/// How long a call waits for a Ready round that this node does not hold yet. Workers ask as soon as a round is Ready, and
/// a node holds its own encoding only a moment later. If all nodes refused them, they would pause for half a second.
pub(super) const HOLD_WAIT: Duration = Duration::from_millis(20);

/// A round as this node has stored it. Clients get it in one of its [forms](super::servable::Form).
pub(super) struct FoundRound {
    pub(super) ready: ReadyRound,
    pub(super) held: Arc<HeldRound>,
}

/// Finds a Ready round that this node holds. It waits for the state's lock only to explain why a round is missing.
pub(super) async fn find_held(member: &Member, caller: &Caller, name: &RoundName) -> Result<FoundRound, ApiError> {
    if let Some(ready) =
        member.consensus.ready_round(name).filter(|ready| caller.may_look_up(&ready.id, ready.is_for_list))
        && let Some(held) = member.encodings.get(ready.uid)
    {
        return Ok(FoundRound { ready, held });
    }
    let find = || {
        let state = member.consensus.state();
        caller.check_round(&state, name)?;
        find_in_state(&state, member.consensus.member_id(), name, |uid| member.encodings.get(uid))
    };
    let found = match find() {
        // This node may be behind. Every other answer is about a Ready round, which never changes.
        Err(
            ApiError::RoundNotFound { .. }
            | ApiError::RoundEnded { .. }
            | ApiError::RoundNotReady { .. }
            | ApiError::RoundFailed { .. },
        ) => {
            member.read_index().await?;
            find()
        }
        answer => answer,
    };
    if let (Err(ApiError::RoundNotHeld { .. }), Some(ready)) = (&found, member.consensus.ready_round(name))
        && hold_within(member, ready.uid, HOLD_WAIT).await
    {
        return find();
    }
    found
}

/// Whether this node holds a round within this time.
pub(super) async fn hold_within(member: &Member, uid: RoundUid, time_limit: Duration) -> bool {
    timeout(time_limit, member.encodings.until_held(uid)).await.is_ok()
}

/// Looks up a round in `state`, and its encoding on `member` with `held`.
fn find_in_state(
    state: &State,
    member: MemberId,
    name: &RoundName,
    held: impl FnOnce(RoundUid) -> Option<Arc<HeldRound>>,
) -> Result<FoundRound, ApiError> {
    let round = find_round(state, name)?;
    let id = round.id().clone();
    let agreed = match round.phase() {
        Phase::Ready(agreed) => agreed,
        Phase::Failed { reason, .. } => return Err(ApiError::RoundFailed { id, why: reason.clone() }),
        phase @ (Phase::Open | Phase::Sealed(_) | Phase::Ended { .. }) => {
            return Err(ApiError::RoundNotReady { id, phase: phase.name() });
        }
    };
    let Some(held) = held(round.uid()) else {
        return Err(ApiError::RoundNotHeld { id, holders: other_holders(state, agreed, member) });
    };
    Ok(FoundRound { ready: ReadyRound::of(round), held })
}

/// The error for a held round whose table this member cannot load in time.
pub(super) fn not_loaded(member: &Member, round: &ReadyRound) -> ApiError {
    let state = member.consensus.state();
    let agreed = state.live_round(round.uid).and_then(Round::ready);
    let holders = agreed.map_or_default(|agreed| other_holders(&state, agreed, member.consensus.member_id()));
    ApiError::TableNotLoaded { id: round.id.clone(), holders }
}

/// The client addresses of the members that hold an encoding, except for `member`.
fn other_holders(state: &State, agreed: &AgreedEncoding, member: MemberId) -> Vec<String> {
    let others = agreed.held_by.iter().filter(|holder| **holder != member);
    others.filter_map(|holder| state.client_address(*holder)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        client_api::scenario::Scenario,
        consensus::tests::{
            Node,
            cluster::stop,
            commands::{start, uid},
            settings,
        },
        encoding::{Encodings, fixture},
        error::Reason,
        ids::{RoundId, UploadId},
        sealing,
        state::{Command, Downloads},
    };

    const MEMBER: MemberId = MemberId(1);

    /// Looks for a round on a member that holds every one.
    fn find_in(scenario: &Scenario, name: &RoundName) -> Result<ReadyRound, ApiError> {
        find_in_state(&scenario.state, MEMBER, name, |_| Some(Arc::new(fixture::round(1).held())))
            .map(|round| round.ready)
    }

    #[test]
    fn a_round_is_served_once_it_is_ready_under_both_of_its_names() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        let names = [RoundName::Uid(uid), RoundName::Id("r1".parse().expect("an id"))];
        let reasons = |scenario: &Scenario| {
            names.clone().map(|name| find_in(scenario, &name).map(drop).map_err(|no| no.reason()))
        };
        assert_eq!(reasons(&scenario), [Err(Reason::RoundNotReady); 2]);
        scenario.seal(uid);
        assert_eq!(reasons(&scenario), [Err(Reason::RoundNotReady); 2]);

        let uid = scenario.open(2);
        scenario.ready(uid);
        let round = find_in(&scenario, &RoundName::Uid(uid)).expect("it is served");
        assert_eq!((round.expected_lookups, round.downloads), (6, Downloads::Allowed));
        scenario.apply(Command::DeleteRound { uid });
        let gone = find_in(&scenario, &RoundName::Uid(uid)).expect_err("it is deleted");
        assert_eq!(gone.reason(), Reason::RoundNotFound);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_lookup_does_not_wait_while_an_entry_is_applied() {
        let node = Node::bootstrap(&Arc::default(), 1, settings());
        node.wait_to_lead().await;
        let consensus = node.consensus().clone();
        let encodings = Encodings::start(consensus.clone(), fixture::settings()).expect("started");
        consensus.propose(start(1)).await.expect("started");
        sealing::seal(&consensus, uid(1), 0).await.expect("sealed");
        encodings.until_held(uid(1)).await;
        // Its tasks would wait for the state.
        encodings.clone().stop().await;
        let member = Member { consensus, encodings };
        // Once this is applied, so are all entries before it.
        member.consensus.propose(Command::Tick).await.expect("applied");

        let reader = node.hold_state();
        let applying = member.consensus.submit(Command::Tick).await.expect("proposed");
        while member.consensus.state_if_free().is_some() {
            tokio::task::yield_now().await;
        }
        find_held(&member, &Caller::unrestricted(), &RoundName::Uid(uid(1))).await.expect("it is served");
        assert!(member.consensus.state_if_free().is_none(), "the entry is still not applied");
        reader.release();
        applying.outcome().await.expect("applied");
        drop(member);
        stop(vec![node]).await;
    }

    #[test]
    fn a_node_without_the_encoding_names_others_that_hold_it() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        scenario.ready(uid);
        let id: RoundId = "r1".parse().expect("an id");
        let holders = |member| {
            find_in_state(&scenario.state, member, &RoundName::Uid(uid), |_| None).map(drop).expect_err("not held")
        };
        let none = Vec::new();
        assert_eq!(
            holders(MEMBER),
            ApiError::RoundNotHeld { id: id.clone(), holders: none },
            "it does not name itself"
        );
        assert_eq!(holders(MemberId(2)), ApiError::RoundNotHeld { id, holders: vec!["a:1".to_owned()] });
    }

    #[test]
    fn a_failed_round_says_why() {
        let mut scenario = Scenario::new();
        let why = "its deadline passed".to_owned();
        let uid = scenario.failed(1, UploadId([1; 16]), &why);
        let refused = find_in(&scenario, &RoundName::Uid(uid)).expect_err("it failed");
        assert_eq!(refused, ApiError::RoundFailed { id: "r1".parse().expect("an id"), why });
    }
}
