//! The permits of a call that waits for a round. It counts towards the same limits as the separate calls that it stands for, each
//! in its turn.

use std::{mem, sync::Arc};

use http::Request;
use parking_lot::Mutex;

use super::{CallLimits, ConcurrencyLimit, Permit, Permits, client_of};
use crate::error::ApiError;

/// Shared by the call and its service, which finds it among the extensions of the request.
#[derive(Debug, Clone)]
pub(crate) struct WaitingPermits(Arc<WaitingCall>);

#[derive(Debug)]
struct WaitingCall {
    watches_of_connection: Option<ConcurrencyLimit>,
    watches: ConcurrencyLimit,
    downloads: ConcurrencyLimit,
    permits: Mutex<Permits>,
    download: Mutex<Option<Permit>>,
}

impl CallLimits {
    /// Lets the service of an admitted call change its permits.
    pub(crate) fn share_with_service<B>(&self, request: &mut Request<B>, permits: &mut Permits) {
        let shared = WaitingPermits(Arc::new(WaitingCall {
            watches_of_connection: client_of(request).map(|client| client.watches.clone()),
            watches: self.watches.clone(),
            downloads: self.downloads.clone(),
            permits: Mutex::new(mem::take(permits)),
            download: Mutex::default(),
        }));
        permits.waiting = Some(shared.clone());
        request.extensions_mut().insert(shared);
    }
}

impl WaitingPermits {
    /// Counts the call as a watch from now on. Otherwise the workers that wait could shut out the last one.
    pub(crate) fn become_watch(&self) -> Result<(), ApiError> {
        let of_connection = self.0.watches_of_connection.as_ref().map(ConcurrencyLimit::take).transpose()?;
        *self.0.permits.lock() = Permits { of_connection, permit: Some(self.0.watches.take()?), ..Permits::default() };
        Ok(())
    }

    /// Counts the call as a download too, until it ends. Returns false if there are too many.
    pub(crate) fn add_download(&self) -> bool {
        self.0.downloads.take().map(|permit| self.0.download.lock().replace(permit)).is_ok()
    }
}
