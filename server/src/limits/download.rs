//! The permit of a download without credentials, which it loses if its client stops reading.
//!
//! The permit also stands for the download's memory. It is therefore taken until the connection has sent the last part,
//! which can be long after the call has ended.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

use super::shared::Share;

/// A download without credentials.
#[derive(Debug, Clone)]
pub(crate) struct AnonymousDownload(Arc<DownloadPermit>);

#[derive(Debug)]
struct DownloadPermit {
    _share: Share,
    /// Notified whenever the connection takes a part, or has sent one.
    progress: watch::Sender<()>,
}

/// A part of the response that has not been sent yet.
struct UnsentPart {
    bytes: Bytes,
    download: AnonymousDownload,
}

impl AnonymousDownload {
    /// Cancels `stalled` if the response has begun, and then makes no progress for `send_timeout`.
    pub(super) fn begin(share: Share, send_timeout: Duration, stalled: CancellationToken) -> Self {
        let (progress, changes) = watch::channel(());
        // The HTTP server no longer polls a response that it cannot send, so the response cannot notice this itself.
        tokio::spawn(async move {
            if stalls(changes, send_timeout).await {
                tracing::debug!("closing a connection whose client does not read its download (limits.send_timeout)");
                stalled.cancel();
            }
        });
        Self(Arc::new(DownloadPermit { _share: share, progress }))
    }

    /// Makes a part of the response keep the permit until it is sent.
    pub(super) fn track(&self, bytes: Bytes) -> Bytes {
        self.0.progress.send_replace(());
        Bytes::from_owner(UnsentPart { bytes, download: self.clone() })
    }
}

/// Whether a download pauses for too long between its first part and its end.
async fn stalls(mut progress: watch::Receiver<()>, send_timeout: Duration) -> bool {
    let mut is_running = progress.changed().await.is_ok();
    while is_running {
        let Ok(change) = timeout(send_timeout, progress.changed()).await else { return true };
        is_running = change.is_ok();
    }
    false
}

impl AsRef<[u8]> for UnsentPart {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for UnsentPart {
    fn drop(&mut self) {
        self.download.0.progress.send_replace(());
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::metrics::gauge::Gauge;

    use super::*;
    use crate::{error::NodeLimit, limits::shared::SharedLimit};

    #[tokio::test]
    async fn a_part_that_is_never_sent_keeps_the_place_until_its_connection_is_closed() {
        let (in_use, stalled) = (Gauge::default(), CancellationToken::new());
        let limit = SharedLimit::new(NodeLimit::AnonymousDownloads, 1, in_use.clone());
        let share = limit.take([192, 0, 2, 1].into(), 1).expect("it is free");
        let download = AnonymousDownload::begin(share, Duration::from_millis(1), stalled.clone());
        let part = download.track(Bytes::from_static(b"the last part"));
        drop(download);
        timeout(Duration::from_secs(30), stalled.cancelled()).await.expect("the connection is closed");
        assert_eq!(in_use.get(), 1);
        drop(part);
        assert_eq!(in_use.get(), 0);
    }

    #[tokio::test]
    async fn a_download_that_has_ended_has_not_stalled() {
        let (progress, changes) = watch::channel(());
        progress.send_replace(());
        drop(progress);
        assert!(!stalls(changes, Duration::ZERO).await);
    }
}
