//! Revokes certificates and tokens on all members of a cluster.

use std::time::Duration;

use silhouette_proto::v1::{RevokeRequest, RevokeResponse};
use tokio::time::{Instant, sleep};

use super::{Cluster, NodeStatus};
use crate::{
    Error,
    network::{Call, cluster},
    request::with_request_id,
};

/// The most that a node accepts.
const ENTRIES_PER_CALL: usize = 200;
/// A member that hears its leader applies an entry within a heartbeat. Waiting much longer would not help the others.
const APPLY_TIMEOUT: Duration = Duration::from_secs(3);
/// Pause before the members are asked again.
const POLL_PAUSE: Duration = Duration::from_millis(50);

impl Cluster {
    /// Makes every member refuse some certificates and tokens, and end their open streams. This cannot be undone. The
    /// entries are those of `revoked` in `access.yaml`.
    ///
    /// Returns whether any entry was new, after waiting briefly for the members to apply them. A member that is cut
    /// off does so when it is back; until then it counts fewer revocations in its [status](Self::status).
    ///
    /// # Errors
    /// [`Error::Refused`] with `INVALID_REQUEST` for an invalid entry.
    pub async fn revoke(&self, entries: &[String]) -> Result<bool, Error> {
        with_request_id(async {
            let cluster_id = self.members().await?.cluster.to_string();
            let (mut changed, mut count) = (false, 0);
            for entries in entries.chunks(ENTRIES_PER_CALL) {
                let response = self
                    .revoke_once(RevokeRequest { cluster_id: cluster_id.clone(), entries: entries.to_vec() })
                    .await?;
                (changed, count) = (changed || response.changed, response.revocations);
            }
            self.wait_for_revocations(count).await;
            Ok(changed)
        })
        .await
    }

    async fn revoke_once(&self, request: RevokeRequest) -> Result<RevokeResponse, Error> {
        let ask = |connection| {
            let request = request.clone();
            async move { cluster(connection).revoke(request).await }
        };
        self.network.call(Call::changes("revoking"), ask).await
    }

    async fn wait_for_revocations(&self, count: u64) {
        let lags = |status: &NodeStatus| {
            status.identity.member.is_some() && status.message.tls.as_ref().is_some_and(|tls| tls.revocations < count)
        };
        let deadline = Instant::now() + APPLY_TIMEOUT;
        while Instant::now() < deadline
            && self.statuses().await.iter().any(|(_, status)| status.as_ref().is_ok_and(lags))
        {
            sleep(POLL_PAUSE).await;
        }
    }
}
