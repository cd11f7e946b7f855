//! Changes the limits of rounds in a running cluster.

use std::collections::BTreeMap;

use silhouette_proto::v1::{Limit, SetLimitsRequest};

use super::Cluster;
use crate::{
    Error, Reason,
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
    /// only to rounds whose spec asks for it. Needs cluster version 4.
    ///
    /// # Errors
    /// [`Error::Refused`] with `INVALID_REQUEST` for an unknown name, an invalid value or an earlier cluster version;
    /// [`Error::Precondition`] with `VERSION_UNSUPPORTED` if the nodes run an earlier release.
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
            match self.network.call(call, ask).await {
                Err(error) if error.is_unimplemented() => {
                    let problem = "the nodes run a release of silhouette whose limits can be neither read nor changed; \
                                   install 0.3 or later on each of them first";
                    Err(Error::precondition(Reason::VersionUnsupported, problem.to_owned()))
                }
                answer => Ok(read_limits(answer?.limits)),
            }
        })
        .await
    }
}
