//! Deletes lists without harming their series: conditional deletions, rollbacks and pruning.
//!
//! Clients decide by what they have read earlier, so each condition is checked again when its entry is applied.
//!
//! # Invariants
//! - A rollback succeeds only if it leaves the list that it names in service, and readable.
//! - No list that was unfinished at a rollback goes into service afterwards.
//! - Pruning deletes only rounds before the list that the same entry has put into service.

use silhouette_proto::series_of;

use super::{Changes, hashed_lists::invalid};
use crate::{Command, EndCause, Pruning, Rejection, Reply, Round, State, ids::RoundUid};

impl State {
    /// Checks a client's request to delete a round, and returns its command.
    pub fn decide_deletion(
        &self,
        uid: RoundUid,
        unless_in_service: bool,
        if_kept: Option<RoundUid>,
    ) -> Result<Command, Rejection> {
        self.round(uid).ok_or(Rejection::RoundNotFound { uid })?;
        self.check_deletion(uid, unless_in_service, if_kept)?;
        if let Some(to) = if_kept.filter(|kept| !unless_in_service && self.is_rollback(uid, *kept)) {
            self.check_rollback(uid, to)?;
            return Ok(Command::RollBack { from: uid, to });
        }
        Ok(if unless_in_service || if_kept.is_some() {
            Command::DeleteConditionally { uid, unless_in_service, if_kept }
        } else {
            Command::DeleteRound { uid }
        })
    }

    /// Whether a published list is to be deleted on condition that an earlier round of its series is kept. Ordinary rounds may have
    /// such names too.
    fn is_rollback(&self, deleted: RoundUid, kept: RoundUid) -> bool {
        // If the call is a repetition, only the round to be kept shows what the series consists of.
        let round = self.live_round(deleted).or_else(|| self.live_round(kept));
        self.precedes(kept, deleted) && round.is_none_or(|round| self.list_of(round).is_published_list())
    }

    /// Whether two rounds, which may have ended, are in one series and in this order.
    fn precedes(&self, first: RoundUid, second: RoundUid) -> bool {
        let (Some(first), Some(second)) = (self.round(first), self.round(second)) else { return false };
        let places = series_of(first.id().as_str()).zip(series_of(second.id().as_str()));
        places.is_some_and(|((series, lower), (other, higher))| series == other && lower < higher)
    }

    /// Checks the conditions of a deletion. They hold for a round that has ended, so that a deletion can be repeated.
    pub(super) fn check_deletion(
        &self,
        uid: RoundUid,
        unless_in_service: bool,
        if_kept: Option<RoundUid>,
    ) -> Result<(), Rejection> {
        let Some(round) = self.live_round(uid) else { return Ok(()) };
        let list = self.list_of(round);
        let in_service = series_of(list.id().as_str()).and_then(|(series, _)| self.list_in_service(series));
        if unless_in_service && in_service.map(Round::uid) == Some(list.uid()) {
            return Err(Rejection::ListInService { id: list.id().clone() });
        }
        let Some(uid) = if_kept else { return Ok(()) };
        let kept = self.live_round(uid).ok_or(Rejection::RoundNotFound { uid })?;
        if self.list_of(kept).uid() == list.uid() {
            return Err(invalid("only_if_kept_uid", format!("round {} would be deleted as well", kept.id())));
        }
        Ok(())
    }

    /// Checks that readers get `to` once `from` is gone, and returns the name of their series.
    fn check_rollback(&self, from: RoundUid, to: RoundUid) -> Result<&str, Rejection> {
        let is_readable = |list: &&Round| {
            !self.is_list_lost(list) && self.list_retained_until(list).is_some_and(|until| self.clock() < until)
        };
        let not_found = || Rejection::RoundNotFound { uid: to };
        let restored =
            self.live_round(to).map(|round| self.list_of(round)).filter(is_readable).ok_or_else(not_found)?;
        let (series, _) = series_of(restored.id().as_str()).ok_or_else(not_found)?;
        // If the call is a repetition, `from` has already ended.
        let deleted = self.live_round(from).map(|round| self.list_of(round).uid());
        let mut lists = self.lists_newest_first(series).map(|(_, list)| list.uid());
        if deleted.into_iter().chain([restored.uid()]).all(|expected| lists.next() == Some(expected)) {
            return Ok(series);
        }
        let in_service = self.list_in_service(series).map(|list| list.id().clone());
        Err(Rejection::RollbackOutdated { id: restored.id().clone(), in_service })
    }

    pub(super) fn roll_back(
        &mut self,
        from: RoundUid,
        to: RoundUid,
        changes: &mut Changes,
    ) -> Result<Reply, Rejection> {
        let series = self.check_rollback(from, to)?;
        if self.live_round(from).is_none() {
            // What is unfinished now was started after the rollback.
            return Ok(Reply::Done);
        }
        let rounds = self.rounds_of_series(series).map(|(_, round)| round).filter(|round| round.is_unfinished_list());
        let (uids, unfinished): (Vec<_>, Vec<_>) = rounds.map(|round| (round.uid(), round.id().clone())).unzip();
        for uid in uids.into_iter().chain([from]) {
            self.end_list(uid, EndCause::Deleted, changes);
        }
        Ok(Reply::RolledBack { unfinished })
    }

    /// The rounds of publishers that precede this one in its series.
    pub fn rounds_before(&self, uid: RoundUid) -> impl Iterator<Item = &Round> {
        let place = self.live_round(uid).and_then(|round| series_of(round.id().as_str()));
        let earlier = place.into_iter().flat_map(|(series, number)| {
            self.rounds_of_series(series).take_while(move |(earlier, _)| *earlier < number)
        });
        earlier.map(|(_, round)| round).filter(|round| round.is_of_publisher())
    }

    /// Deletes the lists before a new one, except for the rollback list.
    pub(super) fn prune(&mut self, new: RoundUid, Pruning { spare }: Pruning, changes: &mut Changes) {
        let lists = self.rounds_before(new).map(|round| self.list_of(round).uid());
        for uid in lists.filter(|uid| *uid != new && Some(*uid) != spare).collect::<Vec<_>>() {
            self.end_list(uid, EndCause::Deleted, changes);
        }
    }
}
