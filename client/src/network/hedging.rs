//! Gets a lookup past a silent server behind a URL.
//!
//! A reverse proxy chooses a server for each request, so a health check says nothing about the server that has the call. Instead,
//! an overdue call is sent again on another link, with the same bytes, and the first answer counts. Each repetition needs the
//! [budget](super::pace) of second attempts. It is paid back if a repetition wins, which it rarely does at busy servers or on a slow
//! link.

use std::{future::Future, pin::pin, sync::Arc};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tokio::{
    select,
    time::{Instant, sleep},
};
use tonic::Status;

use super::{Call, Connection, Directory, Failure, Link, Network, waiting::PATIENCE};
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
        if self.since.is_some_and(|since| since.elapsed() >= PATIENCE && !self.link.has_answered_since(since)) {
            self.directory.retire_link(self.link);
        }
    }
}

impl Network {
    /// Asks on a link and, if that leads to a URL and the answer is overdue, on others to the same URL.
    pub(super) async fn hedged<T, A: Future<Output = Result<T, Status>>>(
        &self,
        link: &Arc<Link>,
        connection: Connection,
        call: Call,
        mut ask: impl FnMut(Connection) -> A,
    ) -> Result<Reply<T>, Status> {
        let first = pin!(Reply::to(ask(connection), Arc::clone(link)));
        if !link.address.is_url() {
            return first.await;
        }
        let mut unanswered = Unanswered { directory: &self.directory, link, since: Some(Instant::now()) };
        let reply = select! {
            biased;
            reply = first => reply,
            Some(reply) = Box::pin(self.repeat_while_overdue(link, call, ask)) => reply,
        };
        unanswered.since = None;
        reply
    }

    /// Returns a server's answer to a repetition, unless that is only a temporary refusal.
    async fn repeat_while_overdue<T, A: Future<Output = Result<T, Status>>>(
        &self,
        first: &Arc<Link>,
        call: Call,
        mut ask: impl FnMut(Connection) -> A,
    ) -> Option<Result<Reply<T>, Status>> {
        let mut patience = PATIENCE + call.computing_time + self.pace.answer_time(call.bytes);
        let (mut used, mut repetitions) = (vec![Arc::clone(first)], FuturesUnordered::new());
        let outcome = loop {
            let outcome: Result<Reply<T>, Status> = select! {
                Some(outcome) = repetitions.next() => outcome,
                () = sleep(patience) => {
                    if self.pace.take_attempt() {
                        tracing::debug!(call = call.what, "the answer is overdue, so the request is sent again");
                        let link = self.link_besides(&used);
                        let connection = link.connect(&self.settings).await.ok()?;
                        used.push(Arc::clone(&link));
                        repetitions.push(Reply::to(ask(connection), link));
                        if used.len() > QUICK_REPETITIONS {
                            patience = patience.saturating_mul(2);
                        }
                    }
                    continue;
                }
            };
            match outcome.as_ref().map_err(Failure::from_status) {
                Ok(_) => break outcome,
                Err(Failure::Refused(refusal)) if refusal.try_again() != TryAgain::Repeat => break outcome,
                Err(failure) => patience = patience.max(failure.retry_after().unwrap_or_default()),
            }
        };
        self.pace.refund_attempts(used.len() as u32 - 1);
        if let Ok(reply) = &outcome {
            self.directory.replace_link(Arc::clone(&reply.link));
        }
        Some(outcome)
    }

    /// The link that another call has found to work meanwhile, or else a new one, which begins at the name's next address.
    fn link_besides(&self, used: &[Arc<Link>]) -> Arc<Link> {
        let current = self.directory.link(&used[0].address);
        if used.iter().any(|link| Arc::ptr_eq(link, &current)) { Link::new(current.address.clone()) } else { current }
    }
}
