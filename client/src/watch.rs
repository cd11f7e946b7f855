//! Watches the changes of a round.

use std::{fmt, mem, sync::Arc};

use silhouette_proto::v1::{SmallTable, WatchRoundRequest, WatchRoundResponse, rounds_exchange_response};

use crate::{
    Error, Phase, RequestId, Round, RoundUid,
    network::{Network, rounds},
    request::with_given_request_id,
    subscription::{Event, ExchangeStream, Subscription},
};

/// A point in the history of a cluster; later changes have greater revisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Revision(u64);

impl Revision {
    /// The revision with this number.
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// The number.
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A round after a change.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RoundChange {
    /// When it changed.
    pub revision: Revision,
    /// The round after the change.
    pub round: Round,
    /// Whether the round was deleted.
    pub deleted: bool,
}

impl RoundChange {
    /// Whether this is the round's last change.
    fn is_last(&self) -> bool {
        self.deleted || self.round.phase == Phase::Expired
    }
}

/// Watches a round: returns its current state, then each change. If the stream breaks, the watch resumes at another
/// node without repeating changes.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "most are fields of its request")]
pub struct Watch {
    round: RoundUid,
    after: Revision,
    omit_workers: bool,
    /// Whether its next stream may be quiet until the round is Ready. Only the first one is: a node without a leader accepts such a
    /// stream, so opening it again and again would look like progress.
    until_ready: bool,
    with_table: bool,
    /// What a node has attached to the latest change.
    table: Option<Box<SmallTable>>,
    /// The watch is a single call, even if its stream is opened several times.
    request: RequestId,
    changes: Subscription<WatchRoundResponse>,
    ended: bool,
}

impl Event for WatchRoundResponse {
    fn of_exchange(event: rounds_exchange_response::Event) -> Option<Self> {
        if let rounds_exchange_response::Event::Change(change) = event { Some(*change) } else { None }
    }
}

impl Watch {
    pub(crate) fn new(network: Arc<Network>, round: RoundUid, after: Revision) -> Self {
        Self {
            round,
            after,
            omit_workers: false,
            until_ready: false,
            with_table: false,
            table: None,
            request: RequestId::random(),
            changes: Subscription::new(network, "watching the round"),
            ended: false,
        }
    }

    /// Lets nodes leave out the names of workers, so that a change costs the same however many there are. Then
    /// [`Round::workers`] may be empty, and until the round is Ready, its spec may only count them.
    #[must_use]
    pub fn without_workers(mut self) -> Self {
        self.omit_workers = true;
        self
    }

    /// For a wait that needs neither names nor early changes. It begins with the rest of its `Exchange`, if it has one.
    pub(crate) fn until_ready(self, stream: Option<ExchangeStream>) -> Self {
        Self { omit_workers: true, until_ready: stream.is_none(), changes: self.changes.continuing(stream), ..self }
    }

    /// Asks for the table of a small round, or not.
    pub(crate) fn with_table(self, with_table: bool) -> Self {
        Self { with_table, ..self }
    }

    /// The table that came with the latest change, if it was asked for.
    pub(crate) fn take_table(&mut self) -> Option<SmallTable> {
        self.table.take().filter(|_| self.with_table).map(|table| *table)
    }

    /// Waits for the next change. Returns `None` after the last one, when the round was deleted or has expired.
    ///
    /// # Errors
    /// [`Error::Refused`] if the cluster refuses the watch, or an error such as [`Error::Unreachable`] if no node has
    /// answered within the client's timeout. After an error, this can be called again; no change is lost.
    pub async fn next(&mut self) -> Result<Option<RoundChange>, Error> {
        with_given_request_id(self.request, self.follow()).await
    }

    async fn follow(&mut self) -> Result<Option<RoundChange>, Error> {
        while !self.ended {
            let open = |connection| {
                let request = WatchRoundRequest {
                    round_uid: self.round.to_string(),
                    after_revision: self.after.0,
                    omit_workers: self.omit_workers,
                    until_ready: mem::take(&mut self.until_ready),
                    with_table: self.with_table,
                };
                async move { rounds(connection).watch_round(request).await }
            };
            let response = self.changes.next(open).await?;
            if let Some(change) = self.accept(response)? {
                return Ok(Some(change));
            }
        }
        Ok(None)
    }

    /// Accepts a change, unless it was already returned.
    fn accept(&mut self, response: WatchRoundResponse) -> Result<Option<RoundChange>, Error> {
        let revision = Revision(response.revision);
        if self.after != Revision::default() && revision <= self.after {
            return Ok(None);
        }
        let change = RoundChange { revision, round: Round::from_response(response.round)?, deleted: response.deleted };
        self.after = revision;
        self.table = response.table;
        self.ended = change.is_last();
        Ok(Some(change))
    }
}
