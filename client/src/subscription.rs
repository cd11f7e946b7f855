//! Follows a stream of events, and opens it again at another node whenever it breaks or stays quiet for long.

use std::{future::Future, sync::Arc};

use silhouette_proto::v1::{
    PublishBatchResponse, RoundsExchangeRequest, RoundsExchangeResponse, rounds_exchange_response,
};
use tokio::{
    select,
    time::{Instant, timeout},
};
use tonic::{Response, Status, Streaming};

use crate::{
    Error,
    network::{Call, Connection, Failure, Link, Network, RetryingCall, rounds},
};

/// A message of a stream.
pub(crate) trait Event: Sized {
    /// The same event from an `Exchange` that goes on as such a stream.
    fn of_exchange(event: rounds_exchange_response::Event) -> Option<Self>;
}

/// The rest of an `Exchange` whose publication was acknowledged.
#[derive(Debug)]
pub(crate) struct ExchangeStream {
    link: Arc<Link>,
    events: Streaming<RoundsExchangeResponse>,
}

impl ExchangeStream {
    /// Calls `Exchange`, and returns the acknowledgement of its publication and the rest of its stream.
    pub(crate) async fn open(
        link: &Arc<Link>,
        connection: Connection,
        request: RoundsExchangeRequest,
    ) -> Result<(PublishBatchResponse, Self), Status> {
        let mut events = rounds(connection).exchange(request).await?.into_inner();
        match events.message().await?.and_then(|first| first.event) {
            Some(rounds_exchange_response::Event::Published(response)) => {
                Ok((response, Self { link: Arc::clone(link), events }))
            }
            _ => Err(Status::unknown("the node has not acknowledged the publication")),
        }
    }
}

#[derive(Debug)]
pub(crate) struct Subscription<T> {
    network: Arc<Network>,
    call: Call,
    stream: Option<OpenStream<T>>,
    attempts: Option<RetryingCall>,
}

#[derive(Debug)]
struct OpenStream<T> {
    link: Arc<Link>,
    since: Instant,
    events: Events<T>,
}

#[derive(Debug)]
enum Events<T> {
    Own(Streaming<T>),
    OfExchange(Streaming<RoundsExchangeResponse>),
}

impl<T: Event> Events<T> {
    async fn next(&mut self) -> Result<Option<T>, Status> {
        match self {
            Self::Own(events) => events.message().await,
            Self::OfExchange(events) => {
                let Some(message) = events.message().await? else { return Ok(None) };
                let event = message.event.and_then(T::of_exchange);
                event.map(Some).ok_or_else(|| Status::unknown("the node has sent an event of another kind"))
            }
        }
    }
}

impl<T: Event + Send> Subscription<T> {
    /// `what` names the call in errors, as in "watching the round".
    pub(crate) const fn new(network: Arc<Network>, what: &'static str) -> Self {
        Self { network, call: Call::reads(what), stream: None, attempts: None }
    }

    /// Begins with the rest of an `Exchange`, if there is one.
    pub(crate) fn continuing(self, exchange: Option<ExchangeStream>) -> Self {
        let open = |ExchangeStream { link, events }| OpenStream {
            link,
            since: Instant::now(),
            events: Events::OfExchange(events),
        };
        Self { stream: exchange.map(open), ..self }
    }

    /// Waits for the next event. `open` makes the call whenever a new stream is needed.
    pub(crate) async fn next<A>(&mut self, mut open: impl FnMut(Connection) -> A + Send) -> Result<T, Error>
    where
        A: Future<Output = Result<Response<Streaming<T>>, Status>> + Send,
    {
        let (refresh, time_limit) = (self.network.settings().watch_refresh, self.network.settings().attempt_timeout);
        loop {
            let Some(mut stream) = self.stream.take() else {
                // After an error, the next call has the whole timeout again.
                self.stream = Some(self.open(&mut open).await.inspect_err(|_| self.attempts = None)?);
                continue;
            };
            let event = async {
                select! {
                    biased;
                    event = stream.events.next() => event.map_err(|status| Failure::from_status(&status)),
                    // A node that was paused or cut off keeps its connections open, but answers no ping.
                    () = stream.link.quiet_for(time_limit) => Err(Failure::silent(time_limit)),
                }
            };
            match timeout(refresh, event).await {
                Ok(Ok(Some(event))) => {
                    (self.stream, self.attempts) = (Some(stream), None);
                    return Ok(event);
                }
                Ok(Ok(None)) => self.handle_lost_stream(&stream, None)?,
                Ok(Err(failure)) => self.handle_lost_stream(&stream, Some(failure))?,
                // Either nothing has changed, or this node does not learn of changes, so try another.
                Err(_) => self.attempts = None,
            }
        }
    }

    async fn open<A>(&mut self, mut open: impl FnMut(Connection) -> A + Send) -> Result<OpenStream<T>, Error>
    where
        A: Future<Output = Result<Response<Streaming<T>>, Status>> + Send,
    {
        self.network.refresh_if_due();
        let attempts = self.attempts();
        loop {
            let (link, connection) = attempts.connect().await?;
            if let Some(response) = attempts.attempt(&link, open(connection)).await? {
                return Ok(OpenStream { link, since: Instant::now(), events: Events::Own(response.into_inner()) });
            }
        }
    }

    /// Handles a stream that ended unexpectedly.
    fn handle_lost_stream(&mut self, stream: &OpenStream<T>, failure: Option<Failure>) -> Result<(), Error> {
        // A stream that breaks as soon as it is open does not count as progress.
        if stream.since.elapsed() > self.network.settings().longest_pause {
            self.attempts().progressed();
        }
        let Some(failure) = failure else {
            self.attempts().begin_again();
            return Ok(());
        };
        self.attempts().fail(&stream.link.address, failure)
    }

    fn attempts(&mut self) -> &mut RetryingCall {
        let network = &self.network;
        self.attempts.get_or_insert_with(|| RetryingCall::anywhere(network, self.call, network.settings().timeout))
    }
}
