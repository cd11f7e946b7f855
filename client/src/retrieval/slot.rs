//! A place in the cache for a hint or an encoding. It owns the transfer that fills it, so a caller that gives up loses nothing.

use std::{
    future::Future,
    sync::{Arc, OnceLock},
};

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

use crate::{Error, RequestId, request::with_given_request_id};

/// The number of bytes that have arrived, or why the transfer has failed.
type Status = Result<u64, Error>;

/// Takes the number of bytes that have arrived.
pub(super) type Report = Box<dyn FnMut(u64) + Send>;

/// A value that is fetched once for all callers. Dropping the slot ends its transfer.
pub(super) struct Slot<T> {
    value: Arc<OnceLock<T>>,
    transfer: Mutex<Option<Transfer>>,
}

struct Transfer {
    /// Closed once the task has ended.
    status: watch::Receiver<Status>,
    _task: AbortOnDropHandle<()>,
}

impl Transfer {
    fn is_running(&self) -> bool {
        self.status.has_changed().is_ok() && self.status.borrow().is_ok()
    }
}

impl<T> Default for Slot<T> {
    fn default() -> Self {
        Self { value: Arc::default(), transfer: Mutex::default() }
    }
}

impl<T: Send + Sync + 'static> Slot<T> {
    /// The value, if it has arrived.
    pub(super) fn get(&self) -> Option<&T> {
        self.value.get()
    }

    /// Fills the slot, unless a transfer has been quicker.
    pub(super) fn set(&self, value: T) {
        self.value.set(value).ok();
    }

    /// Whether the value has arrived or is on its way.
    pub(super) fn is_taken(&self) -> bool {
        self.transfer.lock().as_ref().is_some_and(Transfer::is_running) || self.get().is_some()
    }

    /// A slot that shares the value if it has arrived, and is empty otherwise. It takes no lock.
    pub(super) fn without_transfer(&self) -> Self {
        Self { value: self.get().map_or_else(Arc::default, |_| Arc::clone(&self.value)), transfer: Mutex::default() }
    }

    /// Starts a transfer, unless the slot is taken. Returns whether it did.
    pub(super) fn start<F>(&self, fetch: impl FnOnce(Report) -> F) -> bool
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let mut transfer = self.transfer.lock();
        if transfer.as_ref().is_some_and(Transfer::is_running) || self.get().is_some() {
            return false;
        }
        let (sender, status) = watch::channel(Ok(0));
        let (progress, value) = (sender.clone(), Arc::clone(&self.value));
        let fetching = fetch(Box::new(move |bytes| _ = progress.send_replace(Ok(bytes))));
        let fetching = with_given_request_id(RequestId::current().unwrap_or_else(RequestId::random), fetching);
        let task = async move {
            match fetching.await {
                Ok(fetched) => drop(value.set(fetched)),
                Err(error) => _ = sender.send_replace(Err(error)),
            }
        };
        *transfer = Some(Transfer { status, _task: AbortOnDropHandle::new(tokio::spawn(task.in_current_span())) });
        true
    }

    /// Waits for the value. `start` is called first, to [start](Self::start) a transfer if there is none.
    pub(super) async fn wait(
        &self,
        start: impl Fn() -> bool,
        report: &mut (dyn FnMut(u64) + Send),
    ) -> Result<&T, Error> {
        let is_own = start();
        match self.follow(report).await {
            // Another caller's transfer may have been close to its timeout, or less patient.
            Err(error) if !is_own && error.is_retryable() => {
                start();
                self.follow(report).await
            }
            outcome => outcome,
        }
    }

    async fn follow(&self, report: &mut (dyn FnMut(u64) + Send)) -> Result<&T, Error> {
        let running = self.transfer.lock().as_ref().filter(|_| self.get().is_none()).map(|it| it.status.clone());
        if let Some(mut status) = running {
            status.mark_changed();
            while status.changed().await.is_ok() {
                let bytes = status.borrow_and_update().clone()?;
                report(bytes);
            }
        }
        self.get().ok_or_else(|| Error::inconsistent("a transfer", "its task has ended early"))
    }
}

#[cfg(test)]
mod tests {
    use std::{future::pending, time::Duration};

    use futures_util::FutureExt as _;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_transfer_outlives_its_caller() {
        let (slot, (send, arrival)) = (Slot::default(), oneshot::channel());
        assert!(slot.start(|_| async { Ok(arrival.await.expect("it is sent")) }));
        assert!(slot.wait(|| false, &mut |_| ()).now_or_never().is_none());
        send.send(7).expect("the transfer still runs");
        let another = || slot.start(|_| async { Ok(8) });
        assert_eq!(slot.wait(another, &mut |_| ()).await.expect("a value"), &7);
    }

    #[tokio::test]
    async fn a_transfer_ends_with_its_slot() {
        let (slot, (mut send, arrival)) = (Slot::<()>::default(), oneshot::channel::<()>());
        slot.start(|_| async move {
            let _arrival = arrival;
            pending().await
        });
        assert!(slot.is_taken() && !slot.without_transfer().is_taken());
        drop(slot);
        send.closed().await;
    }

    #[tokio::test]
    async fn a_caller_fails_only_by_a_transfer_of_its_own() {
        let slot = Slot::default();
        let failing = || slot.start(|_| async { Err(Error::timed_out("the test", Duration::ZERO)) });
        assert!(slot.wait(failing, &mut |_| ()).await.is_err() && !slot.is_taken());
        failing();
        let own = || slot.start(|_| async { Ok(7) });
        assert_eq!(slot.wait(own, &mut |_| ()).await.expect("a value"), &7);
    }
}
