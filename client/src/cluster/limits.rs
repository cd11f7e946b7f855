//! Changes the limits of rounds in a running cluster.

use std::collections::BTreeMap;

use silhouette_proto::v1::{Limit, SetLimitsRequest};

use super::Cluster;
use crate::{
    Error,
    network::{Call, cluster},
    request::with_request_id,
};

/// Limits of rounds by their names in a node's configuration, such as `max_pairs`.
pub type Limits = BTreeMap<String, u64>;

fn read_limits(limits: Vec<Limit>) -> Limits {
    limits.into_iter().map(|Limit { name, value }| (name, value)).collect()
}

impl Cluster {
    /// Changes some limits for the rounds that start afterwards, and returns all that can change. A raised limit applies
    /// only to rounds whose spec asks for it.
    ///
    /// # Errors
    /// [`Error::Refused`] with `INVALID_REQUEST` for an unknown name or an invalid value.
    pub async fn set_limits(&self, changes: &Limits) -> Result<Limits, Error> {
        self.change_limits(changes, false).await
    }

    /// Returns the limits that [`Cluster::set_limits`] would result in, and changes nothing.
    ///
    /// # Errors
    /// As [`Cluster::set_limits`].
    pub async fn check_limits(&self, changes: &Limits) -> Result<Limits, Error> {
        self.change_limits(changes, true).await
    }

    async fn change_limits(&self, changes: &Limits, dry_run: bool) -> Result<Limits, Error> {
        with_request_id(async {
            let cluster_id = self.members().await?.cluster.to_string();
            let limits = changes.iter().map(|(name, &value)| Limit { name: name.clone(), value }).collect();
            let request = SetLimitsRequest { cluster_id, limits, dry_run };
            let ask = |connection| {
                let request = request.clone();
                async move { cluster(connection).set_limits(request).await }
            };
            let call = if dry_run { Call::reads("checking the limits") } else { Call::changes("changing the limits") };
            Ok(read_limits(self.network.call(call, ask).await?.limits))
        })
        .await
    }
}
