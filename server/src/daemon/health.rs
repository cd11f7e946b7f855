//! Implements the service `grpc.health.v1.Health`, and keeps its statuses up to date.

use std::collections::BTreeMap;

use futures::{StreamExt, stream, stream::BoxStream};
use silhouette_proto::v1;
use tonic::{Code, Request, Response, Status};
use tonic_health::{
    ServingStatus,
    pb::{
        HealthCheckRequest, HealthCheckResponse, health_check_response,
        health_server::{Health, HealthServer},
    },
    server::{self, HealthReporter},
};

use crate::readiness::{Membership, Observation};

/// The services that have a status. The empty name stands for the whole node.
const SERVICES: [&str; 5] = [
    "",
    v1::rounds_server::SERVICE_NAME,
    v1::runs_server::SERVICE_NAME,
    v1::retrieval_server::SERVICE_NAME,
    v1::cluster_server::SERVICE_NAME,
];

/// Updates the statuses of the health service.
#[derive(Debug)]
pub(crate) struct HealthReports {
    reporter: HealthReporter,
    reported: BTreeMap<&'static str, bool>,
}

impl HealthReports {
    /// Creates the service, with every status `NOT_SERVING`, and the handle that updates it.
    pub(crate) async fn begin() -> (Self, HealthServer<HealthService>) {
        let mut reports = Self { reporter: HealthReporter::new(), reported: BTreeMap::new() };
        reports.report([false; SERVICES.len()]).await;
        let inner = server::HealthService::from_health_reporter(reports.reporter.clone());
        (reports, HealthServer::new(HealthService { inner }))
    }

    /// Updates all statuses. `Rounds` needs a leader, `Retrieval` at least one round; they do not depend on each other.
    pub(crate) async fn update(&mut self, observation: &Observation, ready: bool, knows_leader: bool) {
        let serves = !observation.draining && observation.disk_fault.is_none() && observation.fence.is_none();
        let held = serves && observation.held_rounds > 0;
        let administers = !matches!(observation.membership, Membership::Starting);
        self.report([ready, serves && knows_leader, serves && knows_leader, held, administers]).await;
    }

    /// Updates all statuses of a mirror, which serves only `Retrieval`.
    pub(crate) async fn update_mirror(&mut self, ready: bool) {
        self.report([ready, false, false, ready, false]).await;
    }

    async fn report(&mut self, serving: [bool; SERVICES.len()]) {
        for (service, serves) in SERVICES.into_iter().zip(serving) {
            // Set only what has changed, since each update is sent to all watchers.
            if self.reported.insert(service, serves) != Some(serves) {
                let status = if serves { ServingStatus::Serving } else { ServingStatus::NotServing };
                self.reporter.set_service_status(service, status).await;
            }
        }
    }
}

/// Wraps the library's service, which ends a watch of an unknown service. The protocol requires it to report
/// `SERVICE_UNKNOWN` and to keep the watch open, since clients retry a watch that has ended.
#[derive(Debug)]
pub(crate) struct HealthService {
    inner: server::HealthService,
}

#[tonic::async_trait]
impl Health for HealthService {
    async fn check(&self, request: Request<HealthCheckRequest>) -> Result<Response<HealthCheckResponse>, Status> {
        self.inner.check(request).await
    }

    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn watch(&self, request: Request<HealthCheckRequest>) -> Result<Response<Self::WatchStream>, Status> {
        match self.inner.watch(request).await {
            Err(status) if status.code() == Code::NotFound => {
                // All services are known when the node starts, so the status will not change.
                let unknown = health_check_response::ServingStatus::ServiceUnknown.into();
                let statuses = stream::iter([Ok(HealthCheckResponse { status: unknown })]).chain(stream::pending());
                Ok(Response::new(statuses.boxed()))
            }
            watched => Ok(watched?.map(StreamExt::boxed)),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    async fn watch(health: &HealthService, service: &str) -> BoxStream<'static, Result<HealthCheckResponse, Status>> {
        let request = Request::new(HealthCheckRequest { service: service.to_owned() });
        health.watch(request).await.expect("any service can be watched").into_inner()
    }

    #[tokio::test]
    async fn a_watch_stays_open_even_for_an_unknown_service() {
        use health_check_response::ServingStatus::{NotServing, ServiceUnknown, Serving};
        let (mut reports, _) = HealthReports::begin().await;
        let health = HealthService { inner: server::HealthService::from_health_reporter(reports.reporter.clone()) };
        let mut misspelt = watch(&health, "silhouette.v1.Round").await;
        let mut rounds = watch(&health, v1::rounds_server::SERVICE_NAME).await;
        let status = |response: Option<Result<HealthCheckResponse, Status>>| {
            response.expect("the stream continues").expect("no error").status()
        };
        assert_eq!(status(misspelt.next().await), ServiceUnknown);
        assert_eq!(status(rounds.next().await), NotServing);
        reports.report([true; SERVICES.len()]).await;
        assert_eq!(status(rounds.next().await), Serving);
        assert!(misspelt.next().now_or_never().is_none());
        assert!(rounds.next().now_or_never().is_none());
    }
}
