//! `silhouette-operator run`: manages clusters until it is stopped.

mod token_keys;

use std::{
    env,
    hash::{BuildHasher as _, RandomState},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    process::ExitCode,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, anyhow, ensure};
use clap::{ArgAction, Args, builder::NonEmptyStringValueParser};
use kube::{Api, Client, Config, api::ListParams};
use silhouette_operator::{
    api::SilhouetteCluster,
    connection::{Bounds, connect},
    context::Context,
    controller::{Controller, Pace, Scope},
    lease::{Election, Timing},
    nodes::Timeouts,
    report::Events,
    telemetry::{self, LogFormat, Metrics, Phase, Readiness},
};
use token_keys::TokenKeyFlags;
use tokio::{
    net::TcpListener,
    select,
    signal::unix::{SignalKind, signal},
    time::sleep,
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use super::{CommandError, PlatformFlags};

/// The pause between checks whether the resource is defined.
const DEFINITION_POLL_INTERVAL: Duration = Duration::from_secs(2);

impl Run {
    pub(super) async fn execute(self) -> Result<ExitCode, CommandError> {
        let timing = self.timing().map_err(CommandError::usage)?;
        let _logs = telemetry::start_logs(self.log_format, &self.log_level).map_err(CommandError::usage)?;
        let stopping = stop_signal().map_err(CommandError::failed)?;
        let config = Config::infer().await.context("cannot find the API server").map_err(CommandError::failed)?;
        let lease_namespace = self.lease_namespace.clone().unwrap_or_else(|| config.default_namespace.clone());
        let (metrics, readiness) = (Arc::new(Metrics::default()), Arc::new(Readiness::default()));
        let platform = self.platform.read();
        let http_addr = listen_address(self.http_addr, platform.pod_ip);
        let listener = TcpListener::bind(http_addr)
            .await
            .with_context(|| format!("cannot listen on {http_addr} (--http-addr)"))
            .map_err(CommandError::failed)?;
        tracing::info!(
            version = env!("CARGO_PKG_VERSION"),
            api_server = %config.cluster_url,
            http = %listener.local_addr().map_err(CommandError::failed)?,
            namespaces = if self.namespaces.is_empty() { "all".to_owned() } else { self.namespaces.join(",") },
            "starting"
        );
        let serving = telemetry::serve(listener, Arc::clone(&metrics), Arc::clone(&readiness));
        let _serving = AbortOnDropHandle::new(tokio::spawn(serving));
        // The Lease has its own connection, so renewals do not queue behind slow requests.
        let lease_client =
            connect(config.clone(), self.lease_bounds(), Arc::clone(&metrics)).map_err(CommandError::failed)?;
        let client = connect(config, self.bounds(), Arc::clone(&metrics)).map_err(CommandError::failed)?;
        if stopping.run_until_cancelled(self.wait_for_definition(&client)).await.is_none() {
            return Ok(ExitCode::SUCCESS);
        }
        let identity = identity();
        let mut election = None;
        if self.leader_election {
            readiness.enter(Phase::StandingBy);
            let mut candidate =
                Election::new(lease_client, &lease_namespace, &self.lease_name, identity.unique.clone(), timing);
            if stopping.run_until_cancelled(candidate.acquire()).await.is_none() {
                return Ok(ExitCode::SUCCESS);
            }
            tracing::info!(
                lease = %format!("{lease_namespace}/{}", self.lease_name),
                identity = identity.unique,
                "acquired the lease"
            );
            election = Some(candidate);
        }
        metrics.set_leader(true);
        let context = Context::without_caches(client.clone(), self.timeouts())
            .on_platform(platform)
            .with_token_keys(self.token_keys.source())
            .watching(&self.namespaces);
        let events = Events::new(client, identity.pod);
        let scope = Scope { namespaces: self.namespaces.clone(), selector: self.selector.clone() };
        let controller = Controller::new(context, scope, events, metrics, self.pace(), stopping.clone());
        run_with_lease(controller, &readiness, election).await.map_err(CommandError::failed)?;
        tracing::info!("stopped");
        Ok(ExitCode::SUCCESS)
    }

    /// Waits until the API server can list the resource in a watched namespace.
    async fn wait_for_definition(&self, client: &Client) {
        let client = client.clone();
        let resources: Api<SilhouetteCluster> = match self.namespaces.first() {
            Some(namespace) => Api::namespaced(client, namespace),
            None => Api::all(client),
        };
        let mut reported = None;
        loop {
            let message = match resources.list_metadata(&ListParams::default().limit(1)).await {
                Ok(_) => return,
                Err(kube::Error::Api(status)) if status.code == 404 => {
                    "SilhouetteCluster is not defined yet: apply the output of `silhouette-operator crd`".to_owned()
                }
                Err(error) => format!("cannot list SilhouetteCluster resources: {error}"),
            };
            // Logs a repeated message only once.
            if reported.as_ref() != Some(&message) {
                tracing::warn!("waiting: {message}");
                reported = Some(message);
            }
            sleep(DEFINITION_POLL_INTERVAL).await;
        }
    }
}

/// Runs the loop while the process holds the lease, and releases the lease when the loop has ended.
async fn run_with_lease(
    controller: Controller,
    readiness: &Readiness,
    election: Option<Election>,
) -> anyhow::Result<()> {
    let Some(election) = election else {
        controller.run(readiness).await;
        return Ok(());
    };
    let done = CancellationToken::new();
    // Renews the lease in its own task, so that no pass can delay it.
    let mut renewal = AbortOnDropHandle::new(tokio::spawn(election.keep(done.clone())));
    select! {
        // If the lease is lost, the process ends at once and aborts the passes in progress.
        ended = &mut renewal => match ended? {
            Ok(()) => Err(anyhow!("the lease was released too early")),
            Err(error) => Err(error.into()),
        },
        () = controller.run(readiness) => {
            done.cancel();
            if let Err(error) = renewal.await? {
                tracing::warn!("cannot release the lease, it will expire: {error}");
            }
            Ok(())
        }
    }
}

/// Cancelled by SIGTERM or SIGINT.
fn stop_signal() -> anyhow::Result<CancellationToken> {
    let (mut terminated, mut interrupted) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let stopping = CancellationToken::new();
    let token = stopping.clone();
    tokio::spawn(async move {
        let by = select! {
            _ = terminated.recv() => "SIGTERM",
            _ = interrupted.recv() => "SIGINT",
        };
        tracing::info!(by, "shutting down; finishing passes in progress");
        token.cancel();
    });
    Ok(stopping)
}

/// The address to listen on. In a pod whose first address is IPv6, kubelet and Prometheus connect to that one, so the
/// unspecified address must include it; a socket for all IPv6 addresses also accepts IPv4.
fn listen_address(requested: SocketAddr, pod: Option<IpAddr>) -> SocketAddr {
    let is_unspecified = requested.ip() == IpAddr::V4(Ipv4Addr::UNSPECIFIED);
    if is_unspecified && pod.is_some_and(|pod| pod.is_ipv6()) {
        SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), requested.port())
    } else {
        requested
    }
}

struct Identity {
    /// The pod's or host's name, for events.
    pod: Option<String>,
    /// The name with a random suffix that differs for each process, also after a restart; for the lease.
    unique: String,
}

/// Determines the identity of this process. A pod's host name is the pod's name.
fn identity() -> Identity {
    let host = || hostname::get().ok()?.into_string().ok();
    let pod = env::var("POD_NAME").ok().or_else(host).filter(|name| !name.is_empty());
    // The standard library seeds each hash map at random; nothing here is secret.
    let random = RandomState::new().hash_one(std::process::id());
    let unique = format!("{}_{random:016x}", pod.as_deref().unwrap_or("silhouette-operator"));
    Identity { pod, unique }
}

const ELECTION: &str = "Leader election";
const PACE: &str = "Pace and limits";

/// Manage clusters until stopped
///
/// Several operators may run: one is active, and the others stand by until it stops or fails to renew its lease. On
/// SIGTERM or SIGINT, the operator starts no new steps, finishes the passes in progress and releases the lease. Exit
/// codes: 0 stopped by a signal, 1 could not start or had to stop (for example because it lost the lease), 2 invalid
/// flags.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  Manage all namespaces, with the credentials of the pod or the kubectl context:
    silhouette-operator run

  Manage only two namespaces, and serve metrics to other hosts:
    silhouette-operator run --namespace team-a --namespace team-b \\
      --http-addr 0.0.0.0:7605

  Run on a laptop, as the only operator:
    silhouette-operator run --leader-election=false --log-format compact")]
pub(crate) struct Run {
    /// Namespace to watch; may be repeated [default: all]
    #[arg(
        short,
        long = "namespace",
        env = "SILHOUETTE_OPERATOR_NAMESPACE",
        hide_env_values = true,
        value_name = "NAMESPACE",
        value_delimiter = ','
    )]
    namespaces: Vec<String>,
    /// Label selector for the resources to manage, such as `channel=canary`; others are left to another operator
    #[arg(
        short = 'l',
        long,
        env = "SILHOUETTE_OPERATOR_SELECTOR",
        hide_env_values = true,
        value_name = "SELECTOR",
        value_parser = NonEmptyStringValueParser::new()
    )]
    selector: Option<String>,
    #[command(flatten)]
    platform: PlatformFlags,
    /// IP address and port for probes (/healthz, /readyz) and /metrics
    #[arg(
        long,
        env = "SILHOUETTE_OPERATOR_HTTP_ADDR",
        hide_env_values = true,
        value_name = "IP:PORT",
        default_value = "127.0.0.1:7605"
    )]
    http_addr: SocketAddr,
    /// Format of log lines on stderr
    #[arg(
        long,
        env = "SILHOUETTE_OPERATOR_LOG_FORMAT",
        hide_env_values = true,
        value_name = "FORMAT",
        value_enum,
        default_value_t = LogFormat::Auto
    )]
    log_format: LogFormat,
    /// Log level, or a filter such as `info,silhouette_operator::controller=debug`
    #[arg(
        long,
        env = "SILHOUETTE_OPERATOR_LOG_LEVEL",
        hide_env_values = true,
        value_name = "FILTER",
        default_value = "info"
    )]
    log_level: String,
    /// Be active only while holding a Lease; if disabled, no other operator may run
    #[arg(
        long,
        env = "SILHOUETTE_OPERATOR_LEADER_ELECTION",
        hide_env_values = true,
        value_name = "BOOL",
        action = ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value_t = true,
        default_missing_value = "true",
        help_heading = ELECTION
    )]
    leader_election: bool,
    /// Name of the Lease
    #[arg(
        long,
        env = "SILHOUETTE_OPERATOR_LEASE_NAME",
        hide_env_values = true,
        value_name = "NAME",
        default_value = "silhouette-operator",
        help_heading = ELECTION
    )]
    lease_name: String,
    /// Namespace of the Lease [default: that of the pod or of the kubectl context]
    #[arg(
        long,
        env = "SILHOUETTE_OPERATOR_LEASE_NAMESPACE",
        hide_env_values = true,
        value_name = "NAMESPACE",
        help_heading = ELECTION
    )]
    lease_namespace: Option<String>,
    /// Time without renewal before another operator takes over
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "15s", help_heading = ELECTION)]
    lease_duration: Duration,
    /// Time without renewal before the active operator stops
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "10s", help_heading = ELECTION)]
    lease_renew_deadline: Duration,
    /// Pause between attempts to acquire or renew the Lease
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "2s", help_heading = ELECTION)]
    lease_retry_period: Duration,
    /// Pause between passes over a cluster that matches its spec
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "5s", help_heading = PACE)]
    rest_interval: Duration,
    /// Pause between passes over a cluster with pending steps
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "2s", help_heading = PACE)]
    step_interval: Duration,
    /// Timeout of a pass over a cluster
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "60s", help_heading = PACE)]
    pass_timeout: Duration,
    /// Timeout for reads from a node
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "3s", help_heading = PACE)]
    node_timeout: Duration,
    /// Timeout for changes that a node carries out
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "15s", help_heading = PACE)]
    node_change_timeout: Duration,
    /// Timeout for requests to the API server
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "30s", help_heading = PACE)]
    api_timeout: Duration,
    /// Maximum number of concurrent requests to the API server
    #[arg(long, value_name = "COUNT", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..), help_heading = PACE)]
    api_requests_in_flight: u16,
    #[command(flatten)]
    token_keys: TokenKeyFlags,
}

impl Run {
    /// Returns the lease's timing, if the flags are consistent.
    fn timing(&self) -> anyhow::Result<Timing> {
        let (duration, renew_deadline, retry) =
            (self.lease_duration, self.lease_renew_deadline, self.lease_retry_period);
        ensure!(
            duration > renew_deadline,
            "--lease-duration must be longer than --lease-renew-deadline: otherwise another operator could start \
             before this one stops"
        );
        ensure!(
            renew_deadline > retry,
            "--lease-renew-deadline must be longer than --lease-retry-period: otherwise a single failed attempt could \
             lose the lease"
        );
        ensure!(
            duration.as_secs() > 0 && !retry.is_zero(),
            "--lease-duration must be at least 1s, and --lease-retry-period must be positive"
        );
        Ok(Timing { duration, renew_deadline, retry })
    }

    fn pace(&self) -> Pace {
        Pace { rest: self.rest_interval, step: self.step_interval, pass: self.pass_timeout }
    }

    fn bounds(&self) -> Bounds {
        Bounds { in_flight: usize::from(self.api_requests_in_flight), time_limit: self.api_timeout }
    }

    /// Bounds of the Lease's own connection. Two requests may be in flight, because an attempt that timed out may still
    /// be running when the next one begins.
    fn lease_bounds(&self) -> Bounds {
        Bounds { in_flight: 2, time_limit: self.lease_renew_deadline }
    }

    fn timeouts(&self) -> Timeouts {
        Timeouts { reads: self.node_timeout, changes: self.node_change_timeout }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_unspecified_address_includes_ipv6_in_an_ipv6_pod() {
        let listens = |requested: &str, pod: Option<&str>| {
            let pod = pod.map(|address| address.parse().expect("an address"));
            listen_address(requested.parse().expect("an address"), pod).to_string()
        };
        assert_eq!(listens("0.0.0.0:7605", Some("fd00::7")), "[::]:7605");
        assert_eq!(listens("0.0.0.0:7605", Some("10.0.0.7")), "0.0.0.0:7605");
        assert_eq!(listens("0.0.0.0:7605", None), "0.0.0.0:7605");
        assert_eq!(listens("127.0.0.1:7605", Some("fd00::7")), "127.0.0.1:7605");
    }

    #[test]
    fn a_restarted_process_has_a_new_identity() {
        assert_ne!(identity().unique, identity().unique);
        assert_eq!(identity().pod, identity().pod);
    }
}
