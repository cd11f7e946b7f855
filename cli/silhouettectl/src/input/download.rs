//! Downloads a list over HTTP or HTTPS.
//!
//! Redirects are followed here, because reqwest would send headers that it does not know to any origin.

mod body;
mod error;

use std::{
    env, io,
    path::Path,
    time::{Duration, Instant, SystemTime},
};

pub(crate) use body::Body;
use body::Bounds;
use clap::Args;
pub(crate) use error::DownloadError;
use error::root_cause;
use humantime::format_duration;
use reqwest::{
    Certificate, Client, Proxy, Response, StatusCode, Url,
    header::{ACCEPT_ENCODING, HeaderMap, HeaderName, HeaderValue, LOCATION},
    redirect::Policy,
};
use silhouette_http::Proxies;
use silhouette_text::{decode, lines};
use silhouette_tls::authorities_beside_ssl_cert_file;
use tokio::time::sleep;

use super::secret_url::{SecretUrl, Secrets, is_http, origin};
use crate::terminal::{Bar, Terminal};

/// The default bound on a file's size: about 25 million SHA-1 hashes, or 50 million domains.
const MAX_BYTES: u64 = 1 << 30;
/// The default bound on a download's time: enough for [`MAX_BYTES`] at 15 Mbit/s.
const TIME_LIMIT: Duration = Duration::from_mins(10);
/// The default of `--timeout`, as for calls to nodes.
const MAX_SILENCE: Duration = Duration::from_secs(30);
/// As in most HTTP libraries.
const MAX_REDIRECTS: usize = 10;
/// The longest `Retry-After` that is waited out. It covers limits per minute; longer ones are left to the next scheduled run.
const MAX_PAUSE: Duration = Duration::from_mins(2);
/// How many such pauses one download takes. Feeds ban clients that keep asking.
const MAX_PAUSES: usize = 2;
/// The pauses before a job repeats a failed request. Together they outlast a restart of the server.
const RETRY_PAUSES: [Duration; 4] =
    [Duration::from_secs(10), Duration::from_secs(20), Duration::from_secs(40), Duration::from_secs(80)];

const HEADING: &str = "Download options";

/// The flags that apply to every download.
#[derive(Debug, Args)]
pub(crate) struct Download {
    /// Refuse a download that is larger than this, before or after gzip [default: 1GiB]
    #[arg(long, value_name = "SIZE", value_parser = silhouette_memory::parse_size, help_heading = HEADING)]
    max_download_size: Option<u64>,
    /// Give up if the whole download takes longer than this; with --keys, that includes reading it [default: 10m]
    #[arg(long = "download-timeout", value_name = "DURATION", value_parser = humantime::parse_duration, help_heading = HEADING)]
    time_limit: Option<Duration>,
}

impl Download {
    /// Whether any of the flags was given.
    pub(crate) const fn is_configured(&self) -> bool {
        self.max_download_size.is_some() || self.time_limit.is_some()
    }

    /// Requests the file. `max_silence` is `--timeout`.
    ///
    /// A job repeats a failed request here, since a retry by its scheduler would download all other sources again.
    pub(crate) async fn start(
        &self,
        url: &SecretUrl,
        header_file: Option<&Path>,
        terminal: Terminal,
        max_silence: Option<Duration>,
        is_job: bool,
    ) -> Result<(Body, Secrets), DownloadError> {
        let url = url.0.as_ref().ok_or(DownloadError::InvalidUrl)?;
        let headers = match header_file {
            Some(path) => read_headers(path).await?,
            None => HeaderMap::new(),
        };
        let bounds = Bounds {
            max_bytes: self.max_download_size.unwrap_or(MAX_BYTES),
            max_silence: max_silence.unwrap_or(MAX_SILENCE),
            time_limit: self.time_limit.unwrap_or(TIME_LIMIT),
            started: Instant::now(),
        };
        let (mut secrets, mut pauses, mut retries) = (Secrets::of(&headers), 0, 0);
        let has_time_for = |pause: &Duration| bounds.started.elapsed() + *pause < bounds.time_limit;
        loop {
            let bar = Bar::of_waiting(terminal);
            bar.wait_for("requesting the list");
            let response = bounds.in_time(request(url, headers.clone(), bounds.max_silence, &mut secrets)).await;
            drop(bar);
            match response.flatten() {
                Err(DownloadError::RetryAfter { status, pause })
                    if pauses < MAX_PAUSES && pause <= MAX_PAUSE && has_time_for(&pause) =>
                {
                    terminal.report_step(format!("the server answered {status}; waiting {}", format_duration(pause)));
                    pauses += 1;
                    sleep(pause).await;
                }
                Err(error) if is_job && !error.is_permanent() => match RETRY_PAUSES.get(retries) {
                    Some(pause) if has_time_for(pause) => {
                        terminal.report_step(format!(
                            "asking {} again in {}: {error}",
                            origin(url),
                            format_duration(*pause)
                        ));
                        retries += 1;
                        sleep(*pause).await;
                    }
                    _ if retries == 0 => return Err(error),
                    _ => {
                        return Err(DownloadError::RetriesFailed {
                            attempts: pauses + retries + 1,
                            last: error.into(),
                        });
                    }
                },
                response => return Ok((Body::new(response?, bounds)?, secrets)),
            }
        }
    }
}

/// Follows redirects until a server answers with the file. Adds the keys of each URL to `secrets`.
async fn request(
    first: &Url,
    mut headers: HeaderMap,
    max_silence: Duration,
    secrets: &mut Secrets,
) -> Result<Response, DownloadError> {
    let mut url = first.clone();
    for _ in 0..=MAX_REDIRECTS {
        let redirect = (url.origin() != first.origin()).then(|| secrets.hide_in_quotation(&origin(&url)));
        secrets.add_url(&url);
        let response = match client_for(&url, max_silence)?.get(url.clone()).headers(headers.clone()).send().await {
            Ok(response) => response,
            Err(error) if error.is_timeout() => return Err(DownloadError::Silent(max_silence)),
            Err(error) => return Err(DownloadError::Request { cause: secrets.hide(&root_cause(error)), redirect }),
        };
        let location = match (response.status(), response.headers().get(LOCATION)) {
            (StatusCode::OK, _) => return Ok(response),
            (status, Some(location)) if status.is_redirection() => location,
            (status, _) => {
                let is_busy = status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error();
                return Err(match silhouette_http::retry_after(response.headers(), SystemTime::now()) {
                    Some(pause) if is_busy => DownloadError::RetryAfter { status, pause },
                    _ => DownloadError::Status { status, redirect },
                });
            }
        };
        let next = redirect_target(&url, location)?;
        // They stay away even if a later redirect returns, since another origin has then chosen the path.
        if next.origin() != url.origin() {
            headers.clear();
        }
        url = next;
    }
    Err(DownloadError::Redirect("too often"))
}

/// A client for one request. It reads the proxy variables and `SSL_CERT_FILE` as readers do, which reqwest's own rules would not.
fn client_for(url: &Url, max_silence: Duration) -> Result<Client, DownloadError> {
    let failed = |error| DownloadError::Request { cause: root_cause(error), redirect: None };
    let authorities = authorities_beside_ssl_cert_file();
    let mut client = Client::builder()
        .user_agent(concat!("silhouettectl/", env!("CARGO_PKG_VERSION")))
        .default_headers(HeaderMap::from_iter([(ACCEPT_ENCODING, HeaderValue::from_static("gzip"))]))
        .redirect(Policy::none())
        .read_timeout(max_silence)
        .tls_certs_merge(authorities.iter().filter_map(|der| Certificate::from_der(der).ok()))
        .no_proxy();
    let named = Proxies::read(|name| env::var(name).ok()).named_for(&origin(url));
    if let Some(named) = named.map_err(|error| DownloadError::InvalidProxy(error.to_string()))? {
        let proxy = Proxy::all(named.uri().to_string()).map_err(failed)?;
        client = client.proxy(match named.basic_auth() {
            Some(credentials) => proxy.custom_http_auth(credentials.clone()),
            None => proxy,
        });
    }
    client.build().map_err(failed)
}

/// Where a redirect leads. The user and password of the URL stay only within its origin.
fn redirect_target(url: &Url, location: &HeaderValue) -> Result<Url, DownloadError> {
    let next = str::from_utf8(location.as_bytes()).ok().and_then(|location| url.join(location).ok());
    let mut next = next.filter(is_http).ok_or(DownloadError::Redirect("to an invalid URL"))?;
    if url.scheme() == "https" && next.scheme() == "http" {
        return Err(DownloadError::Redirect("from https to http, where anyone on the way could change the list"));
    }
    if next.origin() == url.origin() {
        // Only URLs without a host refuse these.
        let _ = (next.set_username(url.username()), next.set_password(url.password()));
    }
    Ok(next)
}

async fn read_headers(path: &Path) -> Result<HeaderMap, DownloadError> {
    let unreadable = |cause| DownloadError::UnreadableHeaders { path: path.to_owned(), cause };
    if !path.exists() && path.to_string_lossy().contains([':', ' ']) {
        return Err(DownloadError::HeaderInPlaceOfFile);
    }
    let content = super::read_small_file(path).await.map_err(unreadable)?;
    let text = decode(&content).map_err(|cause| unreadable(io::Error::other(cause)))?;
    let invalid = |line| DownloadError::InvalidHeader { path: path.to_owned(), line };
    let header = |text: &str| {
        let (name, value) = text.split_once(':').filter(|(_, value)| !value.trim().is_empty())?;
        let mut value = HeaderValue::from_str(value.trim()).ok()?;
        value.set_sensitive(true);
        Some((name.trim().parse::<HeaderName>().ok()?, value))
    };
    let lines = (1..).zip(lines(&text)).filter(|(_, text)| !text.trim().is_empty());
    let headers: HeaderMap =
        lines.map(|(line, text)| header(text).ok_or_else(|| invalid(line))).collect::<Result<_, _>>()?;
    if headers.is_empty() { Err(invalid(1)) } else { Ok(headers) }
}
