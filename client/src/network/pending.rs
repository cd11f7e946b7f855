//! Keeps track of what unanswered calls are waiting for, so that a missed deadline or a slow command can name the server.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::Address;

/// The unanswered calls of a client, numbered in the order in which they began to wait.
#[derive(Debug, Clone, Default)]
pub(super) struct PendingCalls(Arc<Mutex<BTreeMap<u64, Wait>>>);

#[derive(Debug)]
struct Wait {
    since: Instant,
    /// The server that was asked last.
    address: Address,
    /// What it has done, if anything.
    state: Option<String>,
    /// Whether the cluster has no room for a round. That is worth saying at once, and holds for all of its servers.
    lacks_room: bool,
}

/// One call's entry, which is removed when this is dropped.
#[derive(Debug)]
pub(super) struct PendingCall {
    all: PendingCalls,
    /// Present while the call waits.
    number: Option<u64>,
}

impl PendingCalls {
    /// The entry of a call that does not wait yet.
    pub(super) fn entry(&self) -> PendingCall {
        PendingCall { all: self.clone(), number: None }
    }

    /// The server and the state of the oldest wait that has lasted this long or is for room.
    pub(super) fn oldest(&self, at_least: Duration) -> Option<(Address, String)> {
        let waits = self.0.lock();
        let wait = waits.values().find(|wait| wait.lacks_room || wait.since.elapsed() >= at_least)?;
        Some((wait.address.clone(), wait.state.as_deref().unwrap_or("no answer so far").to_owned()))
    }
}

impl PendingCall {
    /// Records that this server is being asked. If the previous attempt failed there, that remains its state.
    pub(super) fn wait_for(&mut self, address: &Address) {
        let mut waits = self.all.0.lock();
        let number = *self.number.get_or_insert_with(|| waits.keys().next_back().map_or(0, |last| last + 1));
        let begin = || Wait { since: Instant::now(), address: address.clone(), state: None, lacks_room: false };
        let wait = waits.entry(number).or_insert_with(begin);
        if wait.address != *address && !wait.lacks_room {
            (wait.address, wait.state) = (address.clone(), None);
        }
    }

    /// Records what a server has done instead of answering in full.
    pub(super) fn note(&mut self, address: &Address, state: String, lacks_room: bool) {
        self.wait_for(address);
        let mut waits = self.all.0.lock();
        if let Some(wait) = self.number.and_then(|number| waits.get_mut(&number)) {
            (wait.address, wait.state, wait.lacks_room) = (address.clone(), Some(state), lacks_room);
        }
    }

    /// Records that the call has got what it was waiting for.
    pub(super) fn end(&mut self) {
        if let Some(number) = self.number.take() {
            self.all.0.lock().remove(&number);
        }
    }
}

impl Drop for PendingCall {
    fn drop(&mut self) {
        self.end();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_wait_names_its_last_server_and_what_that_did() {
        let (all, [a, b]) = (PendingCalls::default(), ["a:1", "b:1"].map(|text| text.parse::<Address>().unwrap()));
        let oldest = || all.oldest(Duration::ZERO).map(|(address, state)| format!("{address}: {state}"));
        let (mut first, mut second) = (all.entry(), all.entry());
        first.note(&a, "refused".to_owned(), false);
        second.wait_for(&a);
        first.wait_for(&a);
        assert_eq!(oldest().unwrap(), "a:1: refused");
        first.wait_for(&b);
        assert_eq!(oldest().unwrap(), "b:1: no answer so far");
        assert_eq!(all.oldest(Duration::from_hours(1)), None);
        first.end();
        assert_eq!(oldest().unwrap(), "a:1: no answer so far");
        second.note(&a, "full".to_owned(), true);
        second.wait_for(&b);
        assert_eq!(all.oldest(Duration::from_hours(1)), Some((a, "full".to_owned())));
        drop(second);
        assert_eq!(oldest(), None);
    }
}
