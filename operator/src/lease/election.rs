//! Acquires, renews and releases the Lease.

use std::{fmt, time::Duration};

use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    jiff::Timestamp,
};
use kube::{
    Api, Client,
    api::{ObjectMeta, PostParams},
};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::{LeaseDeadline, LeaseObservation, held_spec, released_spec};

/// Durations of the leader election.
#[derive(Debug, Clone, Copy)]
pub struct Timing {
    /// Time without renewal before another operator may take the Lease.
    pub duration: Duration,
    /// Time without renewal before the holder stops. Shorter than `duration` by more than a call takes.
    pub renew_deadline: Duration,
    /// The pause between attempts to acquire or renew the Lease.
    pub retry: Duration,
}

impl Default for Timing {
    /// The values that Kubernetes' own controllers use.
    fn default() -> Self {
        Self {
            duration: Duration::from_secs(15),
            renew_deadline: Duration::from_secs(10),
            retry: Duration::from_secs(2),
        }
    }
}

/// Why the Lease was lost or could not be acquired.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LeaseError {
    #[error("lease {lease} is held by {holder}")]
    Taken {
        lease: String,
        /// The holder's identity; empty if there is none.
        holder: String,
    },
    /// The Lease could not be renewed before the deadline.
    #[error("lease {lease} could not be renewed for {:.1} s", .silence.as_secs_f64())]
    Expired { lease: String, silence: Duration },
    /// The API server refused the request, or could not be reached.
    #[error("cannot read or write lease {lease}: {source}")]
    Api { lease: String, source: kube::Error },
    /// The API server did not answer.
    #[error("cannot read or write lease {lease}: the API server did not answer within {:.1} s", .time_limit.as_secs_f64())]
    NoAnswer { lease: String, time_limit: Duration },
}

/// One operator's participation in the election.
pub struct Election {
    api: Api<Lease>,
    /// `namespace/name`, for messages.
    full_name: String,
    name: String,
    identity: String,
    timing: Timing,
    observation: Option<LeaseObservation>,
    /// When the last successful write was sent. It may have taken effect at once, and other operators count from then.
    renewed: Option<Instant>,
}

impl Election {
    /// `identity` must be unique for each process, also after a restart.
    pub fn new(client: Client, namespace: &str, name: &str, identity: String, timing: Timing) -> Self {
        Self {
            api: Api::namespaced(client, namespace),
            full_name: format!("{namespace}/{name}"),
            name: name.to_owned(),
            identity,
            timing,
            observation: None,
            renewed: None,
        }
    }

    /// Waits until this process holds the Lease.
    pub async fn acquire(&mut self) {
        let mut reported = None;
        loop {
            match self.attempt(self.timing.renew_deadline).await {
                Ok(()) => return,
                // Logs a repeated message only once.
                Err(error) => {
                    let message = error.to_string();
                    if reported.as_ref() != Some(&message) {
                        tracing::info!(identity = self.identity, "standing by: {message}");
                        reported = Some(message);
                    }
                }
            }
            sleep(self.timing.retry).await;
        }
    }

    /// Renews the Lease until `done` is cancelled, then releases it. Returns early with an error if the Lease is lost.
    pub async fn keep(mut self, done: CancellationToken) -> Result<(), LeaseError> {
        let mut attempted = self.renewed.unwrap_or_else(Instant::now);
        loop {
            let lease_deadline = self.lease_deadline();
            if done.run_until_cancelled(sleep_until(lease_deadline.next_attempt(attempted))).await.is_none() {
                return self.release().await;
            }
            attempted = Instant::now();
            let Some(time_limit) = lease_deadline.time_limit(attempted) else {
                return Err(LeaseError::Expired { lease: self.full_name, silence: lease_deadline.silence(attempted) });
            };
            match self.attempt(time_limit).await {
                Ok(()) => {}
                Err(taken @ LeaseError::Taken { .. }) => return Err(taken),
                Err(error) => tracing::warn!("{error}"),
            }
        }
    }

    /// The deadline of the next renewal. Before the first write it counts from now.
    fn lease_deadline(&mut self) -> LeaseDeadline {
        LeaseDeadline::new(*self.renewed.get_or_insert_with(Instant::now), self.timing)
    }

    /// Releases the Lease, if this process still holds it. The timeout is shorter than the time after which the Lease
    /// would expire anyway.
    async fn release(mut self) -> Result<(), LeaseError> {
        let (lease, time_limit) = (self.full_name.clone(), self.timing.renew_deadline);
        timeout(time_limit, self.clear_holder()).await.unwrap_or(Err(LeaseError::NoAnswer { lease, time_limit }))
    }

    async fn clear_holder(&mut self) -> Result<(), LeaseError> {
        let lease = self.read().await?;
        let Some(spec) = lease.spec.clone().filter(|spec| spec.holder_identity.as_deref() == Some(&self.identity))
        else {
            return Ok(());
        };
        self.write(Lease { spec: Some(released_spec(&spec, Timestamp::now())), ..lease }).await
    }

    /// Tries once to acquire or renew the Lease.
    async fn attempt(&mut self, time_limit: Duration) -> Result<(), LeaseError> {
        let full_name = self.full_name.clone();
        timeout(time_limit, self.acquire_or_renew())
            .await
            .unwrap_or(Err(LeaseError::NoAnswer { lease: full_name, time_limit }))
    }

    async fn acquire_or_renew(&mut self) -> Result<(), LeaseError> {
        // The holder can write without reading first: if another process has written the Lease since, the API server
        // reports a conflict.
        if let Some(observation) =
            self.observation.as_ref().filter(|observation| observation.holder() == Some(&self.identity))
        {
            let lease = observation.lease.clone();
            match self.take(lease).await {
                Err(LeaseError::Api { source, .. }) if is_conflict(&source) || is_missing(&source) => {}
                outcome => return outcome,
            }
        }
        let lease = match self.read().await {
            Err(LeaseError::Api { source, .. }) if is_missing(&source) => return self.create().await,
            read => read?,
        };
        let observation = LeaseObservation::after(self.observation.as_ref(), lease, Instant::now());
        let holder = observation.holder().unwrap_or_default().to_owned();
        let may_take = holder == self.identity || observation.is_free(Instant::now());
        let lease = observation.lease.clone();
        self.observation = Some(observation);
        if may_take { self.take(lease).await } else { Err(LeaseError::Taken { lease: self.full_name.clone(), holder }) }
    }

    async fn take(&mut self, lease: Lease) -> Result<(), LeaseError> {
        let spec = self.own_spec(lease.spec.as_ref());
        self.write(Lease { spec: Some(spec), ..lease }).await
    }

    async fn create(&mut self) -> Result<(), LeaseError> {
        let metadata = ObjectMeta { name: Some(self.name.clone()), ..ObjectMeta::default() };
        let lease = Lease { metadata, spec: Some(self.own_spec(None)) };
        let sent = Instant::now();
        let created = self.api.create(&PostParams::default(), &lease).await;
        self.remember(created, sent)
    }

    /// Overwrites only the version that was read.
    async fn write(&mut self, lease: Lease) -> Result<(), LeaseError> {
        let sent = Instant::now();
        let written = self.api.replace(&self.name, &PostParams::default(), &lease).await;
        self.remember(written, sent)
    }

    fn remember(&mut self, written: kube::Result<Lease>, sent: Instant) -> Result<(), LeaseError> {
        let lease = written.map_err(|source| self.failed(source))?;
        self.renewed = Some(sent);
        self.observation = Some(LeaseObservation::after(self.observation.as_ref(), lease, Instant::now()));
        Ok(())
    }

    async fn read(&self) -> Result<Lease, LeaseError> {
        self.api.get(&self.name).await.map_err(|source| self.failed(source))
    }

    fn own_spec(&self, before: Option<&LeaseSpec>) -> LeaseSpec {
        held_spec(before, &self.identity, self.timing.duration, Timestamp::now())
    }

    fn failed(&self, source: kube::Error) -> LeaseError {
        LeaseError::Api { lease: self.full_name.clone(), source }
    }
}

impl fmt::Debug for Election {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Election")
            .field("lease", &self.full_name)
            .field("identity", &self.identity)
            .finish_non_exhaustive()
    }
}

fn is_conflict(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 409)
}

fn is_missing(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 404)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use http::{Request, Response};
    use kube::client::Body;
    use parking_lot::Mutex;

    use super::*;

    #[tokio::test]
    async fn the_deadline_counts_from_the_request_and_not_from_the_response() {
        let written_at = Arc::new(Mutex::new(None));
        let recorded = Arc::clone(&written_at);
        let service = tower::service_fn(move |request: Request<Body>| {
            let recorded = Arc::clone(&recorded);
            async move {
                if request.method() == http::Method::GET {
                    let missing = r#"{"kind":"Status","status":"Failure","code":404,"reason":"NotFound","message":""}"#;
                    let mut response = Response::new(Body::from(missing.as_bytes().to_vec()));
                    *response.status_mut() = http::StatusCode::NOT_FOUND;
                    return Ok::<_, kube::Error>(response);
                }
                // The Lease is stored now, and the response arrives later.
                *recorded.lock() = Some(Instant::now());
                Ok(Response::new(Body::from(request.into_body().collect_bytes().await?)))
            }
        });
        let mut election = Election::new(Client::new(service, "n"), "n", "lease", "a".to_owned(), Timing::default());
        election.acquire().await;
        let written = written_at.lock().expect("it was written");
        assert!(election.lease_deadline().end() <= written + Timing::default().renew_deadline);
    }
}
