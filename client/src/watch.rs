//! Watches the changes of a round.

use std::{fmt, mem, sync::Arc};

use silhouette_proto::v1::{
    PublishBatchResponse, RoundsExchangeRequest, RoundsExchangeResponse, SmallTable, WatchRoundRequest,
    WatchRoundResponse, rounds_exchange_response::Event,
};
use tokio::{
    select,
    time::{Instant, timeout},
};
use tonic::{Status, Streaming};

use crate::{
    Error, Phase, RequestId, Round, RoundUid,
    network::{Call, Connection, Failure, Link, Network, RetryingCall, rounds},
    request::with_given_request_id,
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
    network: Arc<Network>,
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
    stream: Option<OpenStream>,
    attempts: Option<RetryingCall>,
    ended: bool,
}

#[derive(Debug)]
pub(crate) struct OpenStream {
    link: Arc<Link>,
    since: Instant,
    changes: Changes,
}

#[derive(Debug)]
enum Changes {
    OfWatch(Streaming<WatchRoundResponse>),
    OfExchange(Streaming<RoundsExchangeResponse>),
}

impl OpenStream {
    /// Calls `Exchange`, and returns the acknowledgement of its publication and the rest of its stream.
    pub(crate) async fn exchange(
        link: &Arc<Link>,
        connection: Connection,
        request: RoundsExchangeRequest,
    ) -> Result<(PublishBatchResponse, Self), Status> {
        let mut events = rounds(connection).exchange(request).await?.into_inner();
        let Some(Event::Published(response)) = events.message().await?.and_then(|first| first.event) else {
            return Err(Status::unknown("the node has not acknowledged the publication"));
        };
        Ok((response, Self { link: Arc::clone(link), since: Instant::now(), changes: Changes::OfExchange(events) }))
    }
}

impl Changes {
    async fn next(&mut self) -> Result<Option<WatchRoundResponse>, Status> {
        match self {
            Self::OfWatch(changes) => changes.message().await,
            Self::OfExchange(events) => match events.message().await?.map(|message| message.event) {
                Some(Some(Event::Change(change))) => Ok(Some(*change)),
                Some(_) => Err(Status::unknown("the node has sent an event that is not a change of the round")),
                None => Ok(None),
            },
        }
    }
}

impl Watch {
    pub(crate) fn new(network: Arc<Network>, round: RoundUid, after: Revision) -> Self {
        Self {
            network,
            round,
            after,
            omit_workers: false,
            until_ready: false,
            with_table: false,
            table: None,
            request: RequestId::random(),
            stream: None,
            attempts: None,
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
    pub(crate) fn until_ready(self, stream: Option<OpenStream>) -> Self {
        Self { omit_workers: true, until_ready: stream.is_none(), stream, ..self }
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
        let (refresh, time_limit) = (self.network.settings().watch_refresh, self.network.settings().attempt_timeout);
        while !self.ended {
            let Some(mut open) = self.stream.take() else {
                // After an error, the next call has the whole timeout again.
                self.stream = Some(self.open().await.inspect_err(|_| self.attempts = None)?);
                continue;
            };
            let message = async {
                select! {
                    biased;
                    message = open.changes.next() => message.map_err(|status| Failure::from_status(&status)),
                    // A node that was paused or cut off keeps its connections open, but answers no ping.
                    () = open.link.quiet_for(time_limit) => Err(Failure::silent(time_limit)),
                }
            };
            match timeout(refresh, message).await {
                Ok(Ok(Some(response))) => {
                    self.stream = Some(open);
                    self.attempts = None;
                    if let Some(change) = self.accept(response)? {
                        return Ok(Some(change));
                    }
                }
                Ok(Ok(None)) => self.handle_lost_stream(&open, None)?,
                Ok(Err(failure)) => self.handle_lost_stream(&open, Some(failure))?,
                // Either nothing has changed, or this node does not learn of changes, so try another.
                Err(_) => self.attempts = None,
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

    async fn open(&mut self) -> Result<OpenStream, Error> {
        self.network.refresh_if_due();
        let request = WatchRoundRequest {
            round_uid: self.round.to_string(),
            after_revision: self.after.0,
            omit_workers: self.omit_workers,
            until_ready: mem::take(&mut self.until_ready),
            with_table: self.with_table,
        };
        let network = &self.network;
        let attempts = self.attempts.get_or_insert_with(|| {
            RetryingCall::anywhere(network, Call::reads("watching the round"), network.settings().timeout)
        });
        loop {
            let (link, connection) = attempts.connect().await?;
            let request = request.clone();
            let opened = async move { rounds(connection).watch_round(request).await };
            if let Some(response) = attempts.attempt(&link, opened).await? {
                return Ok(OpenStream {
                    link,
                    since: Instant::now(),
                    changes: Changes::OfWatch(response.into_inner()),
                });
            }
        }
    }

    /// Handles a stream that ended unexpectedly.
    fn handle_lost_stream(&mut self, open: &OpenStream, failure: Option<Failure>) -> Result<(), Error> {
        let settings = self.network.settings();
        let call = Call::reads("watching the round");
        let attempts =
            self.attempts.get_or_insert_with(|| RetryingCall::anywhere(&self.network, call, settings.timeout));
        // A stream that breaks as soon as it is open does not count as progress.
        if open.since.elapsed() > settings.longest_pause {
            attempts.progressed();
        }
        let Some(failure) = failure else {
            attempts.begin_again();
            return Ok(());
        };
        attempts.fail(&open.link.address, failure)
    }
}
