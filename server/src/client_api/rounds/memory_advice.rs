//! Tells a caller what to do about a round that was refused for lack of memory.
//!
//! Finding a bound that fits takes several plans, so it is done here for the call, and never while an entry is applied.

use silhouette_proto::v1;
use silhouette_text::counted;

use crate::{
    access::Caller,
    client_api::validate::StartRequest,
    error::ApiError,
    state::{MemorySize, Rejection, RoundSpec, State},
};

/// The size of a small round, whose reservation shows how much a bound saves.
const EXAMPLE_PAIRS: u64 = 1_000;

/// A node cannot tell which interface its caller uses.
pub(super) const HOW_TO_BOUND: &str = "Set the most pairs that all workers may publish together with --max-pairs (max_pairs= in \
                            Python, RoundSpec::max_pairs in Rust)";

/// Adds advice to a refusal for lack of memory, and leaves any other error of a start as it is.
pub(super) fn advise(state: &State, caller: &Caller, request: &v1::StartRoundRequest, refusal: ApiError) -> ApiError {
    let (bytes, share) = match refusal {
        ApiError::Rejected(Rejection::MemoryBudgetExceeded { bytes, .. }) => (bytes, None),
        ApiError::GrantBudgetExceeded { bytes, share, .. } => (bytes, Some(share)),
        _ => return refusal,
    };
    let (Ok(start), Some(budget)) = (StartRequest::for_new_round(request, state), state.memory_budget_bytes()) else {
        return refusal;
    };
    let cause = if request.further_parts > 0 {
        Some(format!("That is for all {} parts of the list", request.further_parts + 1))
    } else {
        // The pairs of a hashed list are its buckets, whose number its publisher does not choose.
        (!start.spec.hashed).then(|| advise_on_bound(state, caller, &start))
    };
    let sentences: Vec<_> = cause.into_iter().chain([advise_on_room(bytes, budget, share)]).collect();
    ApiError::WithMemoryAdvice { refusal: Box::new(refusal), advice: sentences.join(". ") }
}

/// Says how many pairs the round reserves memory for, and how many would fit.
fn advise_on_bound(state: &State, caller: &Caller, StartRequest { id, spec }: &StartRequest) -> String {
    let pairs = state.pair_limit_of(spec);
    let bounded = |pairs| RoundSpec { max_pairs: Some(pairs), ..spec.clone() };
    let is_admitted = |spec: &RoundSpec| {
        state.reservation_of(spec, 0).is_some_and(|bytes| state.admit(id, bytes).is_ok())
            && caller.check_budget(state, id, spec, 0).is_ok()
    };
    let powers_of_two = (0..u64::BITS).rev().map(|exponent| 1 << exponent);
    let largest = powers_of_two.filter(|bound| *bound < pairs).find(|bound| is_admitted(&bounded(*bound)));
    let fits = largest.map_or_else(
        || "no number of such pairs would fit now".to_owned(),
        |bound| format!("a bound of {bound} would fit now, though a smaller one leaves more room"),
    );
    let longest_value = counted(spec.values.max_bytes(), "byte", "bytes");
    let size = format!("{} with values of up to {longest_value}", counted(pairs, "pair", "pairs"));
    // Series and graph runs set the bound themselves, and their users have no such flag.
    if spec.max_pairs.is_some() {
        return format!("It reserves memory for {size}, and {fits}");
    }
    let example = state.reservation_of(&bounded(EXAMPLE_PAIRS), 0).filter(|_| EXAMPLE_PAIRS < pairs);
    let example = example.map(|bytes| format!("{EXAMPLE_PAIRS} pairs need {}, and ", MemorySize::Needed(bytes)));
    format!("Without a bound, it needs room to grow to {size}. {HOW_TO_BOUND}: {}{fits}", example.unwrap_or_default())
}

/// Says how to make room for `bytes`. `share` is the memory of the caller's grant, if that has refused the round.
fn advise_on_room(bytes: u64, budget: u64, share: Option<u64>) -> String {
    const RAISE_BUDGET: &str = "raise memory.budget_bytes on every node";
    const RAISE_SHARE: &str = "have `memory` raised in the grant";
    let exceeds = |whole: &str, size, remedy: &str| {
        format!("As it is, the round exceeds {whole} of {}; to admit it, {remedy}", MemorySize::Available(size))
    };
    match share {
        Some(share) if bytes > share && bytes > budget => {
            exceeds("the cluster's whole budget", budget, &format!("{RAISE_BUDGET}, and {RAISE_SHARE}"))
        }
        Some(share) if bytes > share => exceeds("the grant's whole share", share, RAISE_SHARE),
        _ if bytes > budget => exceeds("the cluster's whole budget", budget, RAISE_BUDGET),
        _ => format!(
            "To make room, delete rounds (`silhouettectl round list -o wide` shows what each reserves), or {}",
            share.map_or(RAISE_BUDGET, |_| RAISE_SHARE)
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deleting_rounds_is_advised_only_if_it_can_help() {
        let remedies = |bytes, share| {
            let advice = advise_on_room(bytes, 100, share);
            ["delete rounds", "memory.budget_bytes", "in the grant"].map(|remedy| advice.contains(remedy))
        };
        assert_eq!(remedies(100, None), [true, true, false]);
        assert_eq!(remedies(101, None), [false, true, false]);
        assert_eq!(remedies(50, Some(50)), [true, false, true]);
        assert_eq!(remedies(51, Some(50)), [false, false, true]);
        assert_eq!(remedies(101, Some(50)), [false, true, true]);
        assert_eq!(remedies(101, Some(200)), [false, true, false]);
    }
}
