//! Finds out why a lookup's call has no answer yet, and what to do about it.
//!
//! | the cause | how it shows | the call |
//! |---|---|---|
//! | a silent server | nothing arrives, not even for a health check, while another server answers one | moves on at once |
//! | a busy server | it answers the health check | waits, and may get a [second attempt](super::hedging) |
//! | a slow link | bytes keep arriving, an upload may still be under way, or no server answers | waits |
//!
//! Several servers behind one URL cannot be told apart in this way, so calls there rely on second attempts.
//!
//! A server that has failed gets calls again only after it has answered a health check in the background. Nothing here sees a key
//! or a decrypted byte, and a second attempt sends the same bytes as the first.

use std::{
    future::{Future, pending},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tokio::{
    select,
    time::{Instant, sleep, sleep_until, timeout, timeout_at},
};

use super::{Call, Failure, Link, Network, pace::MAX_ATTEMPTS};

/// How long a connection may be quiet during a call before it gets a health check, and how long that may take before other
/// servers get one too.
pub(super) const SILENCE_TIMEOUT: Duration = Duration::from_millis(200);
/// How many other servers are tried to show that the fault is not this client's link.
const WITNESSES: usize = 3;
/// After a witness has answered, the quiet connection gets this many of the witness's round trips. It may still be opening, which
/// takes as many, and a server that was short of processor time catches up with its connections in any order.
const GRACE_FACTOR: u32 = 4;
/// The longest time in which a server that has failed must answer a health check to get calls again.
const READMISSION_TIME: Duration = Duration::from_secs(1);

impl Network {
    /// Waits for a step of a call. For a lookup, it fails as soon as the server turns out to be silent.
    pub(super) async fn unless_silent<T>(
        self: &Arc<Self>,
        link: &Arc<Link>,
        call: Call,
        step: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let has_only_one_url = || self.settings.web.is_some() && self.directory.addresses().len() == 1;
        if call.route.is_none() || has_only_one_url() {
            return step.await;
        }
        let examine_when_quiet = async {
            loop {
                link.quiet_for(SILENCE_TIMEOUT).await;
                // In a task, so that the result does not depend on any one caller's deadline.
                if !link.is_examined.swap(true, Ordering::Relaxed) {
                    tokio::spawn(Arc::clone(self).examine(Arc::clone(link)));
                }
            }
        };
        let mut is_silent = link.is_silent.subscribe();
        select! {
            biased;
            outcome = step => outcome,
            _ = is_silent.wait_for(|is_silent| *is_silent) => Err(Failure::Silent),
            never = examine_when_quiet => never,
        }
    }

    /// Sends a health check on a link, and gives the link up if another answers first.
    async fn examine(self: Arc<Self>, link: Arc<Link>) {
        let other_that_answers = async {
            // The health check queues behind the calls that were sent before it, so those must wait. New ones need not.
            let uploads_end = link.uploads_end();
            if uploads_end > Instant::now()
                && self.directory.addresses().len() > 1
                && timeout_at(uploads_end, self.witness_of_silence(&link)).await.is_ok()
            {
                self.directory.refused(&link.address, Instant::now());
            }
            sleep_until(uploads_end).await;
            self.witness_of_silence(&link).await
        };
        let before = link.bytes_received();
        select! {
            biased;
            probed = timeout(self.settings.attempt_timeout, link.probe(&self.settings)) => {
                // The budget may be empty, and lookups with short deadlines never fail the link themselves.
                if probed.is_err() && link.bytes_received() == before {
                    self.directory.retire_link(&link);
                }
            }
            witness = other_that_answers => {
                tracing::debug!(address = %link.address, "the server is silent");
                if witness.address == link.address {
                    self.directory.replace_link(witness);
                    self.pace.refund_attempts(1);
                } else {
                    self.directory.failed(&link.address, Instant::now());
                }
                link.is_silent.send_replace(true);
            }
        }
        link.is_examined.store(false, Ordering::Relaxed);
    }

    /// Waits until another link has answered while nothing arrived on this one, and returns that other link.
    async fn witness_of_silence(&self, link: &Link) -> Arc<Link> {
        loop {
            link.quiet_for(SILENCE_TIMEOUT).await;
            let before = link.last_arrival();
            let (witness, time) = self.find_witness(link).await;
            sleep((GRACE_FACTOR * time).max(SILENCE_TIMEOUT / 2)).await;
            if link.last_arrival() == before {
                return witness;
            }
        }
    }

    /// Returns another link that answers a health check, if one ever does, and its round-trip time. Without other servers it
    /// tries new connections to the same address, which may lead to another server. Those cost a handshake, so it goes on only
    /// while the budget lasts.
    async fn find_witness(&self, suspect: &Link) -> (Arc<Link>, Duration) {
        let mut others = self.directory.reachable(Instant::now());
        others.retain(|address| *address != suspect.address);
        let most_tries = match others.len() {
            count if suspect.address.is_url() => count.min(WITNESSES),
            0 => MAX_ATTEMPTS as usize,
            _ => WITNESSES,
        };
        let try_one = |(index, other)| async move {
            sleep(SILENCE_TIMEOUT * index as u32).await;
            let link = match other {
                Some(address) => self.directory.link(address),
                None => self.pace.take_attempt().then(|| Link::new(suspect.address.clone()))?,
            };
            link.connect(&self.settings).await.ok()?;
            let asked = Instant::now();
            link.probe(&self.settings).await.ok().map(|()| (link, asked.elapsed()))
        };
        let mut tries: FuturesUnordered<_> =
            (0..most_tries).map(|index| (index, others.get(index))).map(try_one).collect();
        while let Some(outcome) = tries.next().await {
            if let Some(witness) = outcome {
                return witness;
            }
        }
        pending().await
    }

    /// Sends health checks to the servers that have failed, in the background, if that is due.
    pub(crate) fn readmit_if_due(self: &Arc<Self>) {
        let time_limit = self.settings.attempt_timeout;
        for address in self.directory.begin_probes(Instant::now(), time_limit) {
            let network = Arc::clone(self);
            tokio::spawn(async move {
                let (link, settings) = (network.directory.link(&address), &network.settings);
                let answers_within = async |time| matches!(timeout(time, link.probe(settings)).await, Ok(Ok(())));
                // The first may have to wait for the connection, or for a paused server to resume.
                if answers_within(time_limit).await && answers_within(READMISSION_TIME).await {
                    network.directory.answered(&address);
                } else {
                    network.directory.probe_failed(&address, Instant::now());
                }
            });
        }
    }
}
