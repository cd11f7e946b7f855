//! Publishes the pairs of one worker, and waits for the round in the same call.

use std::{
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    time::Duration,
};

use crate::{Error, Progress, Publish, Published, Round, Wait, publish::BatchCall, request::with_request_id};

/// Publishes one worker's pairs and waits for the round; made by [`Client::exchange`](crate::Client::exchange), started by `.await`.
#[must_use = "it publishes when it is awaited"]
pub struct Exchange<'a> {
    publish: Publish<'a>,
    time_limit: Option<Duration>,
}

impl<'a> Exchange<'a> {
    pub(crate) const fn new(publish: Publish<'a>) -> Self {
        Self { publish, time_limit: None }
    }

    /// Sets a [timeout](Wait::timeout) for the wait, which begins once the pairs are published.
    pub fn timeout(mut self, time_limit: Duration) -> Self {
        self.time_limit = Some(time_limit);
        self
    }

    /// Sets a callback for the progress of the publication, in bytes of pairs that are durable.
    pub fn on_progress(self, observe: impl FnMut(Progress) + Send + 'a) -> Self {
        Self { publish: self.publish.on_progress(observe), ..self }
    }

    /// Returns as soon as the pairs are published, with the rest of the call as a [`Wait`]. Use this to work in between, or to set the
    /// wait's callbacks. Await or drop the wait soon, since a table that is not read takes up room in the connection.
    ///
    /// # Errors
    /// Those of [`Client::start_round`](crate::Client::start_round) and [`Client::publish`](crate::Client::publish).
    pub async fn publish<'w>(self) -> Result<(Published, Wait<'w>), Error> {
        let client = self.publish.client.clone();
        let call = BatchCall::Exchange { with_table: client.brings_tables() };
        let (published, stream) = with_request_id(self.publish.run(call)).await?;
        let wait = Wait::new(&client, published.round, stream);
        Ok((published, self.time_limit.into_iter().fold(wait, Wait::timeout)))
    }
}

impl<'a> IntoFuture for Exchange<'a> {
    type Output = Result<Round, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(async move { self.publish().await?.1.await })
    }
}

impl fmt::Debug for Exchange<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Exchange").field("publish", &self.publish).finish_non_exhaustive()
    }
}
