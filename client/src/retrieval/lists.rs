//! Asks servers which list of a series to read. [`ListChoice`] has the rules.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use silhouette_lists::{ChoiceStep, ListChoice, PublicKey};
use silhouette_proto::v1::{GetShapeRequest, GetShapeResponse, get_shape_request::Round};
use tokio::time::{Instant, sleep, timeout};

use super::{
    CachedList,
    agreement::{DESCRIBING, ask},
};
use crate::{
    Agreement, Client, Error, Reason,
    network::{Network, Route, retrieval},
    refusal::TryAgain,
    series::now_ms,
};

/// Pause before nodes that named different rounds are asked again: about the time by which they lag behind each other.
const DISAGREEMENT_PAUSE: Duration = Duration::from_millis(100);

/// Chooses the list that a lookup reads now, and caches its description.
pub(crate) async fn choose_list(
    client: &Client,
    series: &str,
    public_keys: &[PublicKey],
    route: Route,
) -> Result<CachedList, Error> {
    let (network, agreement) = (&client.network, client.agreement());
    let (mut choice, mut step) = (client.cache.begin_choice(series, public_keys, now_ms()), ChoiceStep::Ask);
    let list = loop {
        let request = GetShapeRequest { accepts_plain: true, ..choice.rules.request() };
        let route = if matches!(request.round, Some(Round::RoundId(_))) { route.for_list() } else { route };
        let answer = match (step, agreement) {
            (ChoiceStep::Read(list), _) => break *list,
            (ChoiceStep::Ask, Agreement::AnyNode) => ask(network, agreement, route, &request, Ok).await,
            (ChoiceStep::Ask, Agreement::Majority) => ask_majority(network, route, &request).await,
            (ChoiceStep::SeekSecondOpinion, Agreement::AnyNode) => {
                ask_all(network, route, &choice.rules, &request).await
            }
            (ChoiceStep::SeekSecondOpinion, Agreement::Majority) => {
                ask_confirmed_majority(network, route, &request).await
            }
        };
        step = match answer {
            Ok(response) => choice.rules.on_response(response).map_err(Error::of_list)?,
            Err(error) => choice.rules.on_failure(error.reason()).map_err(Error::of_list)?.ok_or(error)?,
        };
    };
    client.cache.end_choice(&choice, list)
}

/// Asks all servers at once. Returns the first answer that is confirmed and accepted, or else the best of the others.
async fn ask_all(
    network: &Arc<Network>,
    route: Route,
    choice: &ListChoice,
    request: &GetShapeRequest,
) -> Result<GetShapeResponse, Error> {
    network.ensure_discovered(route).await;
    let directory = network.directory();
    directory.seek_other_server(Instant::now());
    let send = |connection| async move { retrieval(connection).get_shape(request.clone()).await };
    let ask_one = |address| async move { network.call_once(&address, DESCRIBING.on(route), send).await };
    let mut answers: FuturesUnordered<_> = directory.reachable(Instant::now()).into_iter().map(ask_one).collect();
    let (mut doubtful, mut withdrawn) = (Vec::new(), None);
    while let Some(answer) = answers.next().await {
        match answer {
            Ok(response) if choice.is_conclusive(&response) => return Ok(response),
            Ok(response) => doubtful.push(response),
            Err(Error::Refused(refusal)) if refusal.is(Reason::RoundNotFound) && !refusal.is_excluded_by_mirror() => {
                if refusal.try_again() == TryAgain::Never {
                    return Err(Error::Refused(refusal));
                }
                withdrawn = matches!(request.round, Some(Round::RoundId(_))).then_some(refusal);
            }
            Err(_) => {}
        }
    }
    // If a mirror lacks a list that no other server confirms, that list was rolled back.
    if let Some(refusal) = withdrawn.filter(|_| doubtful.iter().all(|response| response.possibly_old)) {
        return Err(Error::Refused(refusal));
    }
    doubtful.into_iter().reduce(|one, other| choice.better_response(one, other)).ok_or_else(unconfirmed)
}

/// The list that a majority names. It is marked if any vote was, so that a liar cannot clear the mark.
async fn ask_majority(
    network: &Arc<Network>,
    route: Route,
    request: &GetShapeRequest,
) -> Result<GetShapeResponse, Error> {
    let vote = || async {
        let is_marked = AtomicBool::new(false);
        let without_mark = |response: GetShapeResponse| {
            is_marked.fetch_or(response.possibly_old, Ordering::Relaxed);
            Ok(GetShapeResponse { possibly_old: false, ..response })
        };
        let list = ask(network, Agreement::Majority, route, request, without_mark).await?;
        Ok(GetShapeResponse { possibly_old: is_marked.into_inner(), ..list })
    };
    // While a list is replaced, there may be no majority for either round.
    let begun = Instant::now();
    while begun.elapsed() < network.settings().timeout / 2 {
        // Without the time limit, a vote of one against one would wait for a third node that is down.
        match timeout(network.settings().attempt_timeout, vote()).await {
            Ok(Err(Error::Inconsistent { .. })) | Err(_) => sleep(DISAGREEMENT_PAUSE).await,
            Ok(answer) => return answer,
        }
    }
    vote().await
}

/// Holds a vote in which marked answers count as abstentions.
async fn ask_confirmed_majority(
    network: &Arc<Network>,
    route: Route,
    request: &GetShapeRequest,
) -> Result<GetShapeResponse, Error> {
    let if_confirmed =
        |response: GetShapeResponse| if response.possibly_old { Err(unconfirmed()) } else { Ok(response) };
    let vote = ask(network, Agreement::Majority, route, request, if_confirmed);
    timeout(network.settings().attempt_timeout, vote).await.unwrap_or_else(|_| Err(unconfirmed()))
}

fn unconfirmed() -> Error {
    Error::precondition(
        Reason::NoLeader,
        "no server confirms the list; check that a majority of the nodes is running".to_owned(),
    )
}
