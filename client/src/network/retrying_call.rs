//! Makes one call, with retries at one or several nodes.

use std::{future::Future, pin::pin, sync::Arc, time::Duration};

use tokio::{
    select,
    sync::OwnedSemaphorePermit,
    time::{Instant, sleep, timeout},
};
use tonic::{Response, Status, Streaming};

use super::{
    Address, Call, Connection, Failure, Link, Network,
    call_queue::CallQueue,
    endpoint_selector::{Backoff, EndpointSelector, Step},
    failure::AttemptErrors,
    hedging::Reply,
    metered::Meter,
    pending::PendingCall,
};
use crate::{Error, Reason, Refusal, refusal::TryAgain, request, request::with_request_id};

/// The largest TLS record. Nothing of a response can be read until a record is complete.
const RECORD_BYTES: u64 = 16 << 10;

/// A call does not pause if that leaves less time than this until its lookup's deadline.
const DEADLINE_MARGIN: Duration = Duration::from_millis(50);

/// The pauses of a call that waits for room grow up to this, since thousands of workers may be waiting with it.
const LONGEST_PAUSE_FOR_ROOM: Duration = Duration::from_secs(8);

/// A call in progress: the nodes that were asked, their failures, and the time left.
#[derive(Debug)]
pub(crate) struct RetryingCall {
    network: Arc<Network>,
    call: Call,
    only: Option<Address>,
    /// Nodes that this call does not ask again.
    avoided: Vec<Address>,
    selector: EndpointSelector,
    errors: AttemptErrors,
    pending: PendingCall,
    /// Whether it is a publication's stream, which has a queue of its own.
    is_upload: bool,
    /// A change holds it during its attempts, but not while it pauses: it may be waiting for a call that is queued behind it.
    permit: Option<OwnedSemaphorePermit>,
    time_limit: Duration,
    since: Instant,
    /// The time that is allowed for the call's bytes. It doubles after each attempt without an answer, as the link may be slower
    /// than it was thought to be.
    transfer_time: Duration,
    /// How often its stream was given up early. Each time, the next gets twice as long, since the link may only be slow.
    stalls: u32,
    /// Whether it has already tried again with credentials that may be newer.
    renewed: bool,
    /// Whether the cluster has had no room for its round since its last progress.
    has_lacked_room: bool,
    /// A mirror's word that the list is gone. It stands unless another server has the list at the first try.
    gone: Option<Refusal>,
}

impl RetryingCall {
    /// A call that any node may serve, and that gives up after `time_limit` without progress.
    pub(crate) fn anywhere(network: &Arc<Network>, call: Call, time_limit: Duration) -> Self {
        Self::new(network, call, None, time_limit)
    }

    /// A call to one node.
    pub(crate) fn at(network: &Arc<Network>, address: Address, call: Call, time_limit: Duration) -> Self {
        Self::new(network, call, Some(address), time_limit)
    }

    fn new(network: &Arc<Network>, call: Call, only: Option<Address>, time_limit: Duration) -> Self {
        let settings = network.settings();
        let selector = EndpointSelector::new(Backoff::new(settings.first_pause, settings.longest_pause));
        Self {
            network: Arc::clone(network),
            call,
            only,
            avoided: Vec::new(),
            selector,
            errors: AttemptErrors::default(),
            pending: network.pending.entry(),
            is_upload: false,
            permit: None,
            time_limit: time_limit.saturating_add(call.computing_time),
            since: Instant::now(),
            transfer_time: network.pace.transfer_time(call.bytes),
            stalls: 0,
            renewed: false,
            has_lacked_room: false,
            gone: None,
        }
    }

    /// The same call, as the repetition of one that was refused. If it gets no answer, its error names that refusal.
    pub(crate) fn after(mut self, refusal: Option<Refusal>) -> Self {
        if let Some(refusal) = refusal {
            self.errors.add(String::new(), Failure::Refused(refusal));
        }
        self
    }

    /// The same call, which goes on as a publication's stream.
    pub(crate) fn into_upload(self) -> Self {
        Self { is_upload: true, permit: None, ..self }
    }

    /// Makes a unary call, and retries it until it is answered, refused or timed out.
    pub(crate) async fn answer<T, A>(mut self, mut ask: impl Fn(Connection) -> A + Send) -> Result<T, Error>
    where
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        with_request_id(async {
            loop {
                let (link, connection) = self.connect().await?;
                if let Some(reply) = self.hedged_attempt(&link, connection, self.may_move(), &mut ask).await? {
                    return Ok(reply.response.into_inner());
                }
            }
        })
        .await
    }

    /// Makes the next attempt of a unary call, after a pause if one is due. Returns `None` if the attempt failed but
    /// the call can be retried.
    pub(crate) async fn try_once<T, A>(&mut self, ask: impl FnOnce(Connection) -> A + Send) -> Result<Option<T>, Error>
    where
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        let Some((link, connection)) = self.try_to_connect().await? else { return Ok(None) };
        Ok(self.attempt(&link, ask(connection)).await?.map(Response::into_inner))
    }

    /// Waits for an answer on this link. Returns `None` if the attempt failed but the call can be retried.
    pub(crate) async fn attempt<T>(
        &mut self,
        link: &Arc<Link>,
        answer: impl Future<Output = Result<T, Status>> + Send,
    ) -> Result<Option<T>, Error> {
        let reply = self.wait_for_reply(link, pin!(Reply::to(answer, Arc::clone(link)))).await?;
        Ok(reply.map(|reply| reply.response))
    }

    /// Like [`Self::attempt`], for a request that [may be sent again](super::hedging) while it waits.
    pub(crate) async fn hedged_attempt<T, A: Future<Output = Result<T, Status>>>(
        &mut self,
        link: &Arc<Link>,
        connection: Connection,
        may_move: bool,
        ask: impl FnMut(Connection) -> A,
    ) -> Result<Option<Reply<T>>, Error> {
        let (network, call) = (Arc::clone(&self.network), self.call);
        self.wait_for_reply(link, pin!(network.hedged(link, connection, call, may_move, ask))).await
    }

    async fn wait_for_reply<T>(
        &mut self,
        link: &Arc<Link>,
        reply: impl Future<Output = Result<Reply<T>, Status>>,
    ) -> Result<Option<Reply<T>>, Error> {
        let upload = (self.call.bytes > 0).then(|| link.begin_upload(self.transfer_time));
        let outcome = self.wait(link, reply, |_| ()).await;
        drop(upload);
        match outcome {
            Ok(reply) => {
                self.pending.end();
                self.queue().inspect(|queue| queue.note_progress());
                self.network.directory().answered(&reply.link.address);
                reply.link.note_answer(reply.sent);
                self.network.pace.note_answer();
                self.network.pace.note_time(self.call.bytes, reply.sent.elapsed());
                Ok(Some(reply))
            }
            Err(failure) => self.fail(&link.address, failure).map(|()| None),
        }
    }

    /// Waits for the next message of a stream. On a very slow link, that can take longer than the call's timeout, so its bytes
    /// count as progress. At a URL, no health check reaches the stream's server, so a stream that stalls is given up early if the
    /// budget allows a second attempt.
    pub(crate) async fn next_message<T: Send>(
        &mut self,
        Reply { response, link, .. }: &mut Reply<Response<Streaming<T>>>,
    ) -> Result<Option<T>, Failure> {
        self.pending.note(&link.address, "only a part of its answer has arrived so far".to_owned(), false);
        let (network, body) = (Arc::clone(&self.network), response.extensions().get::<Meter>().cloned());
        let stall_timeout = network.settings().second_attempt_after() + network.pace.transfer_time(RECORD_BYTES);
        let stall_timeout = stall_timeout.saturating_mul(2_u32.saturating_pow(self.stalls));
        let stall = async {
            body?.quiet_for(stall_timeout).await;
            network.pace.take_attempt().then_some(())
        };
        select! {
            biased;
            message = self.wait(link, response.get_mut().message(), Self::progressed) => message,
            Some(()) = stall => {
                self.stalls += 1;
                Err(Failure::silent(stall_timeout))
            }
        }
    }

    /// Whether the call belongs to a lookup, and any node may serve it.
    const fn may_move(&self) -> bool {
        self.call.route.is_some() && self.only.is_none()
    }

    /// Waits for an answer as long as an attempt may take. A lookup that could ask any node waits on while data arrives, since
    /// the next node would be behind the same slow link. If a later call has overtaken it, the link is not the cause.
    async fn wait<T>(
        &mut self,
        link: &Arc<Link>,
        answer: impl Future<Output = Result<T, Status>>,
        on_data: fn(&mut Self),
    ) -> Result<T, Failure> {
        let (network, call, begun) = (Arc::clone(&self.network), self.call, Instant::now());
        let (mut answer, may_wait_on) = (pin!(answer), self.may_move());
        let in_time = async {
            loop {
                let (time_limit, before) = (self.attempt_timeout(), link.bytes_received());
                match timeout(time_limit, &mut answer).await {
                    Ok(answer) => return answer.map_err(|status| Failure::from_status(&status)),
                    Err(_) if may_wait_on && link.is_slow(before, begun) => on_data(self),
                    Err(_) => return Err(Failure::silent(time_limit)),
                }
                if self.left().is_zero() {
                    return Err(Failure::silent(self.time_limit));
                }
            }
        };
        network.unless_silent(link, call, in_time).await
    }

    /// Connects to the next node that can be reached, after a pause if one is due.
    pub(crate) async fn connect(&mut self) -> Result<(Arc<Link>, Connection), Error> {
        loop {
            if let Some(connected) = self.try_to_connect().await? {
                return Ok(connected);
            }
        }
    }

    /// Connects to the next node, after a pause if one is due. Returns `None` if that has failed but the call can be retried.
    pub(crate) async fn try_to_connect(&mut self) -> Result<Option<(Arc<Link>, Connection)>, Error> {
        let address = self.next_address().await?;
        let network = &self.network;
        let link =
            if self.call.in_background { Link::in_background(address) } else { network.directory().link(&address) };
        match network.unless_silent(&link, self.call, link.connect(network.settings())).await {
            Ok(connection) => Ok(Some((link, connection))),
            Err(failure) => self.fail(&link.address, failure).map(|()| None),
        }
    }

    /// The next node to ask, after a pause if one is due.
    pub(crate) async fn next_address(&mut self) -> Result<Address, Error> {
        loop {
            if !self.take_permit().await || !self.has_time_after(Duration::ZERO) {
                return Err(self.conclude());
            }
            let candidates = match &self.only {
                Some(address) => vec![address.clone()],
                None => self.network.candidates(self.call),
            };
            match self.selector.step(candidates, request::random_fraction()) {
                Step::Ask(address) if self.avoided.contains(&address) => {}
                Step::Ask(address) => {
                    self.pending.wait_for(&address);
                    return Ok(address);
                }
                _ if let Some(refusal) = self.gone.take() => return Err(Error::Refused(refusal)),
                Step::GiveUp => return Err(self.conclude()),
                Step::Pause(pause) => {
                    if !self.has_time_after(pause) || self.misses_deadline_after(pause) {
                        return Err(self.conclude());
                    }
                    self.permit = None;
                    self.network.refresh_if_due();
                    sleep(pause).await;
                }
            }
        }
    }

    /// The queue that the call goes through, if it is a change.
    fn queue(&self) -> Option<&CallQueue> {
        self.call.changes.then_some(if self.is_upload { &self.network.uploads } else { &self.network.changes })
    }

    /// Waits for the call's turn in its queue. Returns false if it has timed out there.
    async fn take_permit(&mut self) -> bool {
        let Some(queue) = self.queue().filter(|_| self.permit.is_none()) else { return true };
        let Some((permit, moving_time)) = queue.acquire(self.left()).await else { return false };
        self.permit = Some(permit);
        self.since += moving_time;
        true
    }

    /// Records a failed attempt. Returns an error if the call cannot be retried.
    pub(crate) fn fail(&mut self, address: &Address, failure: Failure) -> Result<(), Error> {
        tracing::debug!(%address, call = self.call.what, cause = %failure, "attempt failed");
        self.note_wait(address, &failure);
        self.network.record_failure(address, &failure);
        if let Failure::Refused(refusal) = &failure
            && refusal.is(Reason::RoundNotFound)
            && refusal.try_again() == TryAgain::Elsewhere
            && !refusal.is_excluded_by_mirror()
            && self.call.route.is_some_and(|route| route.is_for_list)
        {
            // A mirror asks the cluster before it says so. Waiting for a server that is down would hold every reader up after
            // a rollback.
            let (mut down, up) =
                (self.network.directory().addresses(), self.network.directory().reachable(Instant::now()));
            down.retain(|address| !up.contains(address));
            self.selector.postpone(down);
            self.gone = Some(refusal.clone());
            return Ok(());
        }
        // Connections keep the credentials with which they began, and may have newer ones by now. `record_failure` has
        // closed them.
        let may_renew = !self.renewed && matches!(&failure, Failure::Refused(refusal) if refusal.rejects_credentials());
        match (&failure, failure.try_again()) {
            (Failure::Refused(_), TryAgain::Never) if may_renew => {
                self.renewed = true;
                self.selector.restart();
                self.selector.mark_retryable();
            }
            (Failure::Refused(refusal), TryAgain::Never) => return Err(Error::Refused(refusal.clone())),
            (Failure::Refused(refusal), _) if self.call.is_optional && refusal.node_is_overloaded() => {
                return Err(Error::Refused(refusal.clone()));
            }
            (Failure::Throttled { cause, .. }, _) if self.call.is_optional => {
                return Err(Error::Refused(Refusal::foreseen(Reason::TooManyDownloads, cause.clone(), &[])));
            }
            (Failure::Refused(refusal), TryAgain::Elsewhere) if refusal.means_no_cluster() => {
                self.selector.mark_uninitialised();
            }
            (_, TryAgain::Repeat) => self.selector.mark_retryable(),
            (_, TryAgain::Never | TryAgain::Elsewhere) => {}
        }
        // A call that broke off had reached a member, so there is a cluster. If only one node can be asked, its own
        // answer counts.
        let broken = matches!(failure, Failure::Broken(_) | Failure::Silent);
        if broken {
            self.transfer_time = self.transfer_time.saturating_mul(2).min(self.time_limit);
        }
        if self.only.is_none() && (broken || self.network.directory().knows_members()) {
            self.selector.mark_cluster_exists();
        }
        if let Failure::Refused(refusal) = &failure
            && self.only.is_none()
        {
            let named = refusal.suggested_nodes().filter_map(|address| address.parse().ok());
            let (usable, others): (Vec<_>, Vec<_>) = named.partition(|node| self.network.may_use(node));
            self.selector.suggest(usable);
            // The next attempt may reach one of those through the same endpoint, or find that this node has caught up.
            if !others.is_empty() {
                self.selector.mark_retryable();
            }
            self.leave_node_behind_balancer(refusal);
            // Where all servers are overloaded, asking each in turn would multiply the load.
            let nodes = self.network.directory().addresses();
            let is_second_attempt = self.call.route.is_some() && refusal.node_is_overloaded() && nodes.len() > 1;
            // Room is the whole cluster's, so the other nodes would only forward the call to the same leader.
            if refusal.is_waiting_for_room() || (is_second_attempt && !self.network.pace.take_attempt()) {
                self.selector.postpone(nodes);
            }
        }
        // A URL's transport keeps its pause by itself, so the other endpoints need not wait for that.
        let has_others = self.only.is_none() && self.network.directory().addresses().len() > 1;
        if let Some(pause) =
            failure.retry_after().filter(|_| !(has_others && matches!(failure, Failure::Throttled { .. })))
        {
            self.selector.pause_at_least(pause);
        }
        self.errors.add(self.network.settings().describe(address), failure);
        Ok(())
    }

    /// Records what the call is waiting for. Nodes let it wait for room only while other rounds are making some, so that counts as
    /// progress. The pauses keep growing, since a burst may last long.
    fn note_wait(&mut self, address: &Address, failure: &Failure) {
        match failure {
            Failure::Refused(refusal) if refusal.is_waiting_for_room() => {
                if !std::mem::replace(&mut self.has_lacked_room, true) {
                    tracing::info!(call = self.call.what, cause = %failure, "waiting for room in the cluster");
                }
                self.restart_timeout();
                self.selector.allow_pauses_of((self.time_limit / 4).min(LONGEST_PAUSE_FOR_ROOM));
                self.pending.note(address, failure.to_string(), true);
            }
            // A referral to the leader must not hide what the leader has said.
            Failure::Refused(refusal) if self.has_lacked_room && refusal.is(Reason::NotLeader) => {}
            _ => self.pending.note(address, failure.to_string(), false),
        }
    }

    /// A single address may be a load balancer, which chooses a node for each connection. An overloaded node keeps its
    /// connections, since handshakes would add to its load.
    fn leave_node_behind_balancer(&mut self, refusal: &Refusal) {
        let directory = self.network.directory();
        if directory.addresses().len() == 1 && !refusal.node_is_overloaded() {
            directory.disconnect();
            if refusal.try_again() == TryAgain::Elsewhere {
                self.selector.mark_reconnected();
            }
        }
    }

    /// Leaves a node out of all further attempts, even if another one recommends it.
    pub(crate) fn avoid(&mut self, address: Address) {
        self.avoided.push(address);
    }

    /// Allows asking all nodes again after a stream has ended.
    pub(crate) fn begin_again(&mut self) {
        self.selector.mark_retryable();
    }

    /// Records progress: the call's timeout starts again.
    pub(crate) fn progressed(&mut self) {
        self.restart_timeout();
        self.selector.restart();
        self.selector.mark_cluster_exists();
        self.errors.progressed();
        self.pending.end();
        self.gone = None;
        self.has_lacked_room = false;
    }

    fn restart_timeout(&mut self) {
        self.since = Instant::now();
        self.queue().inspect(|queue| queue.note_progress());
    }

    /// How long one node may take to respond.
    pub(crate) fn attempt_timeout(&self) -> Duration {
        let extra = self.call.computing_time.saturating_add(self.transfer_time);
        self.network.settings().attempt_timeout.saturating_add(extra).min(self.left())
    }

    fn left(&self) -> Duration {
        self.time_limit.saturating_sub(self.since.elapsed())
    }

    /// Whether an attempt that begins after this pause has time to finish.
    fn has_time_after(&self, pause: Duration) -> bool {
        self.left() > pause.saturating_add(self.network.settings().shortest_attempt())
    }

    fn misses_deadline_after(&self, pause: Duration) -> bool {
        let deadline = self.call.route.and_then(|route| route.deadline);
        deadline.is_some_and(|deadline| deadline.duration_since(Instant::now()) < pause.saturating_add(DEADLINE_MARGIN))
    }

    fn conclude(&mut self) -> Error {
        self.pending.end();
        let addresses = match &self.only {
            Some(address) => vec![address.clone()],
            None => self.network.directory().addresses(),
        };
        let addresses = addresses.iter().map(Address::as_str).collect::<Vec<_>>().join(", ");
        // A step of a longer operation has only the rest of the timeout, but users know the whole.
        let timeout = self.network.settings().timeout;
        let has_deadline = self.call.route.is_some_and(|route| route.deadline.is_some());
        let after = if has_deadline { timeout.min(self.since.elapsed()) } else { timeout };
        std::mem::take(&mut self.errors).conclude(self.call.what, self.call.changes, after, addresses)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use tonic_types::{ErrorDetails, StatusExt as _};

    use super::*;
    use crate::{Reason, network::Settings};

    #[tokio::test]
    async fn a_call_with_too_little_time_asks_no_node_and_reports_the_last_refusal() {
        let network = Arc::new(Network::new(vec!["127.0.0.1:1".parse().expect("an address")], Settings::default()));
        let reason = Reason::MemberUnreachable;
        let details = ErrorDetails::with_error_info(reason.as_str(), silhouette_proto::ERROR_DOMAIN, HashMap::new());
        let refusal = Refusal::from_status(&Status::with_error_details(reason.code(), "sentence", details));
        let call = || RetryingCall::anywhere(&network, Call::changes("the test"), Duration::from_millis(400));
        let error = call().after(refusal).next_address().await.expect_err("there is no time");
        assert_eq!(error.known_reason(), Some(reason));
        let error = call().next_address().await.expect_err("there is no time");
        assert_eq!(error.to_string(), "the test did not finish within 30s");
    }

    /// A node's refusal for lack of memory, which is temporary if it has a time after which to retry.
    fn no_room(retry_after: Option<Duration>) -> Failure {
        let reason = Reason::MemoryBudgetExceeded;
        let mut details =
            ErrorDetails::with_error_info(reason.as_str(), silhouette_proto::ERROR_DOMAIN, HashMap::new());
        if retry_after.is_some() {
            details.set_retry_info(retry_after);
        }
        Failure::from_status(&Status::with_error_details(reason.code(), "the cluster is full", details))
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_outlasts_its_timeout_only_while_room_is_coming() -> Result<(), Error> {
        let settings = Settings { discover_members: false, ..Settings::default() };
        let (timeout, begun) = (settings.timeout, Instant::now());
        let network = Arc::new(Network::new(vec!["127.0.0.1:1".parse().expect("an address")], settings));
        let mut call = RetryingCall::anywhere(&network, Call::changes("the test"), timeout);
        while begun.elapsed() < 3 * timeout {
            let address = call.next_address().await?;
            call.fail(&address, no_room(Some(Duration::from_millis(500))))?;
        }
        let address = call.next_address().await?;
        assert!(network.longest_wait(Duration::MAX).is_some_and(|wait| wait.contains("the cluster is full")));
        let error = call.fail(&address, no_room(None)).expect_err("no room is coming");
        assert_eq!(error.known_reason(), Some(Reason::MemoryBudgetExceeded));
        Ok(())
    }

    #[tokio::test]
    async fn a_call_that_takes_long_to_compute_has_that_much_more_time() {
        let network = Arc::new(Network::new(vec!["127.0.0.1:1".parse().expect("an address")], Settings::default()));
        let call = Call { computing_time: Duration::from_mins(10), ..Call::reads("the test") };
        let attempts = RetryingCall::anywhere(&network, call, Duration::from_hours(1));
        assert_eq!(attempts.attempt_timeout(), Duration::from_secs(605));
        assert!(attempts.left() > Duration::from_hours(1));
    }
}
