//! Sends an overdue call again with the same bytes, and takes the first answer.
//!
//! | the call waits at | because | it is sent again |
//! |---|---|---|
//! | a client address | the server is busy; a silent one is [left sooner](super::waiting) | once, to the next server, if there is one |
//! | a URL | the reverse proxy may have chosen a silent server for this request | on new links, and once to the next server |
//!
//! Each repetition needs the [budget](super::pace) of second attempts. It is paid back if a repetition at the same URL wins, which
//! it rarely does at busy servers. Nothing is sent again while a slow link delivers earlier answers.

use std::{future::Future, pin::pin, sync::Arc};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tokio::{
    select,
    time::{Instant, sleep},
};
use tonic::Status;

use super::{Address, Call, Connection, Directory, Failure, Link, Network, waiting::SILENCE_TIMEOUT};
use crate::refusal::TryAgain;

/// After this many repetitions, each waits twice as long as the last, so that one stall of the network does not empty the budget.
const QUICK_REPETITIONS: usize = 2;

/// A response, with the link that it came on and the time at which its request was sent.
pub(crate) struct Reply<T> {
    pub(crate) response: T,
    pub(crate) link: Arc<Link>,
    pub(super) sent: Instant,
}

impl<T> Reply<T> {
    /// Sends a request.
    pub(super) async fn to(request: impl Future<Output = Result<T, Status>>, link: Arc<Link>) -> Result<Self, Status> {
        let sent = Instant::now();
        Ok(Self { response: request.await?, link, sent })
    }
}

/// Retires the link of a call that is given up after a long wait, so that the next call begins at the name's next address. Without
/// that, a reader with a short deadline and an empty budget would stay at a silent server.
struct Unanswered<'a> {
    directory: &'a Directory,
    link: &'a Arc<Link>,
    since: Option<Instant>,
}

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        if self.since.is_some_and(|since| since.elapsed() >= SILENCE_TIMEOUT && !self.link.has_answered_since(since)) {
            self.directory.retire_link(self.link);
        }
    }
}

impl Network {
    /// Asks on a link, and on others if the answer is overdue. Those lead to another server only if the call `may_move`.
    pub(super) async fn hedged<T, A: Future<Output = Result<T, Status>>>(
        &self,
        link: &Arc<Link>,
        connection: Connection,
        call: Call,
        may_move: bool,
        mut ask: impl FnMut(Connection) -> A,
    ) -> Result<Reply<T>, Status> {
        let (first, is_url) = (pin!(Reply::to(ask(connection), Arc::clone(link))), link.address.is_url());
        let mut unanswered = Unanswered { directory: &self.directory, link, since: is_url.then(Instant::now) };
        // Boxed, or every call would carry and copy the space that repeating takes.
        let repeated = async { Box::pin(self.repeat_while_overdue(link, call, may_move, ask)).await };
        let reply = select! {
            biased;
            reply = first => reply,
            Some(reply) = repeated, if is_url || may_move => reply,
        };
        unanswered.since = None;
        reply
    }

    /// Returns the answer to a repetition. A refusal counts only if it is final, and comes from the URL of the first attempt.
    async fn repeat_while_overdue<T, A: Future<Output = Result<T, Status>>>(
        &self,
        first: &Arc<Link>,
        call: Call,
        may_move: bool,
        mut ask: impl FnMut(Connection) -> A,
    ) -> Option<Result<Reply<T>, Status>> {
        let (is_url, begun, transfer_time) =
            (first.address.is_url(), Instant::now(), self.pace.transfer_time(call.bytes));
        let late = self.settings.second_attempt_after() + transfer_time;
        let mut hedge_delay =
            call.computing_time + if is_url { SILENCE_TIMEOUT + self.pace.answer_time(call.bytes) } else { late };
        let (mut used, mut repetitions) = (vec![Arc::clone(first)], FuturesUnordered::new());
        let outcome = loop {
            let before = first.bytes_received();
            let (address, outcome): (Address, Result<Reply<T>, Status>) = select! {
                biased;
                Some(ended) = repetitions.next() => ended,
                () = sleep(hedge_delay), if is_url || used.len() == 1 => {
                    let link = self.link_after(&used, call, may_move);
                    // On the same link, a repetition would only give a busy server more to do.
                    if !Arc::ptr_eq(&link, first) && !first.is_slow(before, begun) && self.pace.take_attempt() {
                        tracing::debug!(call = call.what, "the answer is overdue, so the request is sent again");
                        let request = link.connect(&self.settings).await.map(&mut ask);
                        used.push(Arc::clone(&link));
                        repetitions.push(async move {
                            let _upload = link.begin_upload(transfer_time);
                            (link.address.clone(), Reply::to(async { request?.await }, Arc::clone(&link)).await)
                        });
                        if used.len() > QUICK_REPETITIONS {
                            hedge_delay = hedge_delay.saturating_mul(2);
                        }
                    }
                    continue;
                }
                else => return None,
            };
            match (is_url && address == first.address, outcome.as_ref().map_err(Failure::from_status)) {
                (true, Ok(_)) => break outcome,
                (true, Err(Failure::Refused(refusal))) if refusal.try_again() != TryAgain::Repeat => break outcome,
                (true, Err(failure)) => hedge_delay = hedge_delay.max(failure.retry_after().unwrap_or_default()),
                (false, Err(failure)) => self.record_failure(&address, &failure),
                (false, Ok(_)) => {
                    // Otherwise a server that answers only health checks would use up the budget.
                    self.directory.refused(&first.address, Instant::now());
                    return Some(outcome);
                }
            }
        };
        self.pace.refund_attempts(used.len() as u32 - 1);
        if let Ok(reply) = &outcome {
            self.directory.replace_link(Arc::clone(&reply.link));
        }
        Some(outcome)
    }

    /// The link for the next repetition. At a URL, that is one that another call has found to work meanwhile, or else a new one,
    /// which begins at the name's next address.
    fn link_after(&self, used: &[Arc<Link>], call: Call, may_move: bool) -> Arc<Link> {
        let mut address = used[0].address.clone();
        if may_move && (!address.is_url() || used.len() == 1 + QUICK_REPETITIONS) {
            address = self.candidates(call.at_later_server(1)).swap_remove(0);
        }
        let current = self.directory.link(&address);
        let is_used = address.is_url() && used.iter().any(|link| Arc::ptr_eq(link, &current));
        if is_used { Link::new(address) } else { current }
    }
}
