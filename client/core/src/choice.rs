//! Chooses the list of a series that a lookup reads.
//!
//! A client asks which list a server serves. If it has read a newer one before, it asks for that by its id, since the server
//! may lag. If either answer is marked as possibly old, it seeks a second opinion. Between lookups it remembers only the id, so
//! whatever a liar has said, the next honest server decides.

use std::cmp::max_by_key;

use silhouette_proto::{
    series_of,
    v1::{GetShapeRequest, GetShapeResponse, get_shape_request::Round},
};

use crate::Inconsistency;

const NOT_FOUND: &str = "ROUND_NOT_FOUND";

/// The refusals which show that a remembered id names no list. All but the first mean that a liar made it up.
const NO_SUCH_LIST: [&str; 5] = [NOT_FOUND, "ROUND_NOT_READY", "ROUND_FAILED", "INVALID_REQUEST", "FORBIDDEN"];

/// No round has a longer id. If a client remembered a huge one, honest servers would refuse its requests.
const MAX_ID_BYTES: usize = 128;

/// What a client does next to choose a list.
#[derive(Debug, Clone, PartialEq)]
pub enum ChoiceStep {
    /// Send [`ListChoice::request`], with the usual retries.
    Ask,
    /// Send it once more, to other servers if there are any, and without retries.
    SeekSecondOpinion,
    /// Read this list.
    Read(Box<GetShapeResponse>),
}

/// The choice of a list for one lookup. It begins with [`ChoiceStep::Ask`], and takes at most four requests.
#[derive(Debug, Default)]
pub struct ListChoice {
    series: String,
    /// The id that the client remembered when the lookup began.
    known: Option<String>,
    /// The list that is served, while the client asks whether the newer one that it knows still exists.
    served: Option<GetShapeResponse>,
    /// A marked answer, while the client seeks a second opinion.
    marked: Option<GetShapeResponse>,
}

impl ListChoice {
    /// Begins a choice. `known` is the id of the list that the client has last read or published.
    pub fn new(series: String, known: Option<String>) -> Self {
        Self { series, known, ..Self::default() }
    }

    /// The request to send next.
    pub fn request(&self) -> GetShapeRequest {
        let round = self.requested_id().cloned().map_or_else(|| Round::Series(self.series.clone()), Round::RoundId);
        GetShapeRequest { round: Some(round), accepts_plain: false, as_list: true }
    }

    fn requested_id(&self) -> Option<&String> {
        self.known.as_ref().filter(|_| self.served.is_some())
    }

    /// Takes the response to the last request.
    pub fn on_response(&mut self, response: GetShapeResponse) -> Result<ChoiceStep, Inconsistency> {
        let (id, invalid) = (&response.round_id, |problem| Inconsistency::new("the round's description", problem));
        if id.len() > MAX_ID_BYTES || series_of(id).is_none_or(|(series, _)| series != self.series) {
            return Err(invalid(format!("round {id:?} does not belong to series {}", self.series)));
        }
        if let Some(requested) = self.requested_id().filter(|requested| *requested != id) {
            return Err(invalid(format!("it belongs to round {id}, not {requested}")));
        }
        Ok(match self.marked.take() {
            None if response.possibly_old => {
                self.marked = Some(response);
                ChoiceStep::SeekSecondOpinion
            }
            None => self.accept(response),
            Some(first) => self.accept(better_answer(first, response)),
        })
    }

    /// Takes the reason for which the last request failed. Returns `None` if the lookup fails with it.
    pub fn on_failure(&mut self, reason: &str) -> Option<ChoiceStep> {
        if let Some(served) = self.served.take_if(|_| NO_SUCH_LIST.contains(&reason)) {
            return Some(ChoiceStep::Read(served.into()));
        }
        // Servers confirm that a series is gone before they say so.
        let marked = self.marked.take().filter(|_| reason != NOT_FOUND)?;
        Some(self.accept(marked))
    }

    fn accept(&mut self, answer: GetShapeResponse) -> ChoiceStep {
        if self.known.as_ref().is_some_and(|known| list_number(known) > list_number(&answer.round_id)) {
            self.served = Some(answer);
            return ChoiceStep::Ask;
        }
        ChoiceStep::Read(answer.into())
    }

    /// The id to remember from now on: the chosen one, unless a concurrent lookup has remembered a newer one.
    pub fn id_to_remember<'a>(&self, chosen: &'a str, remembered: Option<&'a str>) -> &'a str {
        let concurrent = remembered.filter(|_| remembered != self.known.as_deref());
        concurrent.filter(|id| list_number(id) > list_number(chosen)).unwrap_or(chosen)
    }
}

/// Of two servers' answers to one request, the one that is not marked, or else the one with the newer list.
pub fn better_answer(one: GetShapeResponse, other: GetShapeResponse) -> GetShapeResponse {
    max_by_key(one, other, |answer| (!answer.possibly_old, list_number(&answer.round_id)))
}

/// The number of a round within its series; 0 if it belongs to none.
pub fn list_number(round_id: &str) -> u64 {
    series_of(round_id).map_or(0, |(_, number)| number)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a choice, which must take exactly these replies. Each is a reason, or an id with `?` if it is marked.
    fn choose(known: Option<&str>, replies: &[&str]) -> Option<String> {
        let (mut choice, mut step) = (ListChoice::new("s".to_owned(), known.map(str::to_owned)), Some(ChoiceStep::Ask));
        for reply in replies {
            assert!(matches!(step, Some(ChoiceStep::Ask | ChoiceStep::SeekSecondOpinion)), "it ended before {reply}");
            let (round_id, possibly_old) = (reply.trim_end_matches('?').to_owned(), reply.ends_with('?'));
            let response = GetShapeResponse { shape: None, round_id, possibly_old };
            step = if reply.contains('/') { choice.on_response(response).ok() } else { choice.on_failure(reply) };
        }
        let ChoiceStep::Read(list) = step? else { panic!("it asks again") };
        Some(format!("{}{}", list.round_id, if list.possibly_old { "?" } else { "" }))
    }

    #[test]
    fn a_marked_list_is_read_only_if_there_is_no_better_answer() {
        assert_eq!(choose(None, &["s/1"]).as_deref(), Some("s/1"));
        assert_eq!(choose(None, &["s/1?", "s/2"]).as_deref(), Some("s/2"));
        assert_eq!(choose(None, &["s/2?", "s/1"]).as_deref(), Some("s/1"), "after a rollback");
        assert_eq!(choose(None, &["s/2?", "s/1?"]).as_deref(), Some("s/2?"));
        assert_eq!(choose(None, &["s/1?", "UNREACHABLE"]).as_deref(), Some("s/1?"));
        assert_eq!(choose(None, &["s/1?", NOT_FOUND]), None, "after an expiry");
    }

    #[test]
    fn a_client_goes_back_only_if_the_list_that_it_knows_does_not_exist() {
        assert_eq!(choose(Some("s/2"), &["s/3"]).as_deref(), Some("s/3"));
        assert_eq!(choose(Some("s/2"), &["s/1", "s/2"]).as_deref(), Some("s/2"));
        assert_eq!(choose(Some("s/2"), &["s/1", "NO_LEADER"]), None);
        assert_eq!(choose(Some("s/2"), &["s/1", "s/2?", NOT_FOUND]).as_deref(), Some("s/1"));
        assert_eq!(choose(Some("s/2"), &["s/1", "ROUND_NOT_READY"]).as_deref(), Some("s/1"));
    }

    #[test]
    fn a_description_of_another_series_or_list_is_refused() {
        assert_eq!(choose(None, &["other/1"]), None);
        assert_eq!(choose(None, &[&format!("s/{:0200}", 9)]), None);
        assert_eq!(choose(Some("s/2"), &["s/1", "s/1"]), None);
    }

    #[test]
    fn a_slow_lookup_does_not_make_the_client_forget_a_newer_list() {
        let choice = ListChoice::new("s".to_owned(), Some("s/2".to_owned()));
        assert_eq!(choice.id_to_remember("s/2", Some("s/3")), "s/3");
        assert_eq!(choice.id_to_remember("s/1", Some("s/2")), "s/1", "after a rollback");
    }
}
