//! Downloads a list over HTTP or HTTPS.
//!
//! Redirects are followed here, because reqwest would send headers that it does not know to any origin.

mod body;

use std::{
    error::Error as _,
    io,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

pub(crate) use body::Body;
use body::Bounds;
use clap::Args;
use humantime::format_duration;
use indicatif::BinaryBytes;
use reqwest::{
    Client, Response, StatusCode, Url,
    header::{ACCEPT_ENCODING, HeaderMap, HeaderName, HeaderValue, LOCATION},
    redirect::Policy,
};
use silhouette_text::{decode, lines};
use silhouette_tls::parse_memory;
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

const HEADING: &str = "Download options";

/// Why a download failed. No message contains a header, or more of a URL than its origin.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DownloadError {
    #[error("only series publish takes a URL; download the file first")]
    NotSupported,
    #[error("it is not a valid http or https URL, nor an existing file; write special characters as %XX")]
    InvalidUrl,
    #[error("cannot read {}: {cause}", .path.display())]
    UnreadableHeaders { path: PathBuf, cause: io::Error },
    #[error("line {line} of {} is not a header such as `Authorization: Bearer TOKEN`", .path.display())]
    InvalidHeader { path: PathBuf, line: usize },
    #[error(
        "{cause}{}; check the URL, the proxy variables and, for a private CA, SSL_CERT_FILE",
        after_redirect(.redirect.as_deref())
    )]
    Request { cause: String, redirect: Option<String> },
    #[error(
        "the server answered {status}{}; {}",
        after_redirect(.redirect.as_deref()),
        advice(*.status, .redirect.is_some())
    )]
    Status { status: StatusCode, redirect: Option<String> },
    #[error(
        "the server answered {status}, and asks for a pause of {}; wait that long, and download less often if it happens again",
        format_duration(*.pause)
    )]
    RetryAfter { status: StatusCode, pause: Duration },
    #[error("the server redirects {0}; give the file's final URL")]
    Redirect(&'static str),
    #[error("the file was cut off after {}: {cause}; repeat the command", BinaryBytes(*.received))]
    CutOff { received: u64, cause: String },
    #[error(
        "the file is larger than {}; if that is expected, raise --max-download-size, and perhaps --download-timeout",
        BinaryBytes(*.0)
    )]
    TooLarge(u64),
    #[error("the server sent nothing for {}; repeat the command, or raise --timeout", format_duration(*.0))]
    Silent(Duration),
    #[error("it did not finish within {}; repeat the command, or raise --download-timeout", format_duration(*.0))]
    TooSlow(Duration),
}

impl DownloadError {
    /// Whether another attempt soon would fail in the same way, or is unwelcome.
    pub(crate) fn is_permanent(&self) -> bool {
        match self {
            Self::Request { .. } | Self::CutOff { .. } | Self::Silent(_) | Self::TooSlow(_) => false,
            Self::Status { status, .. } => !status.is_server_error(),
            Self::NotSupported
            | Self::InvalidUrl
            | Self::UnreadableHeaders { .. }
            | Self::InvalidHeader { .. }
            | Self::RetryAfter { .. }
            | Self::Redirect(_)
            | Self::TooLarge(_) => true,
        }
    }
}

fn after_redirect(origin: Option<&str>) -> String {
    origin.map(|origin| format!(" after a redirect to {origin}")).unwrap_or_default()
}

fn advice(status: StatusCode, is_redirected: bool) -> &'static str {
    match status.as_u16() {
        401 | 403 if is_redirected => "credentials are not sent to another origin, so give the file's final URL",
        401 | 403 => "check the credentials, and see --http-header-file",
        429 => "repeat the command later, and download less often",
        408 | 500.. => "repeat the command later",
        _ => "check the URL",
    }
}

/// The flags that apply to every download.
#[derive(Debug, Args)]
pub(crate) struct Download {
    /// Refuse a download that is larger than this, before or after gzip [default: 1GiB]
    #[arg(long, value_name = "SIZE", value_parser = parse_memory, help_heading = HEADING)]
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
    pub(crate) async fn start(
        &self,
        url: &SecretUrl,
        header_file: Option<&Path>,
        terminal: Terminal,
        max_silence: Option<Duration>,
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
        let (mut secrets, mut pauses) = (Secrets::of(&headers), 0);
        loop {
            let bar = Bar::of_waiting(terminal);
            bar.wait_for("requesting the list");
            let response = bounds.in_time(request(url, headers.clone(), bounds.max_silence, &mut secrets)).await?;
            drop(bar);
            match response {
                Err(DownloadError::RetryAfter { status, pause })
                    if pauses < MAX_PAUSES
                        && pause <= MAX_PAUSE
                        && bounds.started.elapsed() + pause < bounds.time_limit =>
                {
                    terminal.report_step(format!("the server answered {status}; waiting {}", format_duration(pause)));
                    pauses += 1;
                    sleep(pause).await;
                }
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
    let client = Client::builder()
        .user_agent(concat!("silhouettectl/", env!("CARGO_PKG_VERSION")))
        .default_headers(HeaderMap::from_iter([(ACCEPT_ENCODING, HeaderValue::from_static("gzip"))]))
        .redirect(Policy::none())
        .read_timeout(max_silence)
        .build()
        .map_err(|error| DownloadError::Request { cause: root_cause(error), redirect: None })?;
    let mut url = first.clone();
    for _ in 0..=MAX_REDIRECTS {
        let redirect = (url.origin() != first.origin()).then(|| secrets.hide_in_quotation(&origin(&url)));
        secrets.add_url(&url);
        let response = match client.get(url.clone()).headers(headers.clone()).send().await {
            Ok(response) => response,
            Err(error) if error.is_timeout() => return Err(DownloadError::Silent(max_silence)),
            Err(error) => return Err(DownloadError::Request { cause: secrets.hide(&root_cause(error)), redirect }),
        };
        let location = match (response.status(), response.headers().get(LOCATION)) {
            (StatusCode::OK, _) => return Ok(response),
            (status, Some(location)) if status.is_redirection() => location,
            (status, _) => {
                let is_busy = status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error();
                return Err(match silhouette_client::retry_after(response.headers(), SystemTime::now()) {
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
    let content = tokio::fs::read(path).await.map_err(unreadable)?;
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

/// The innermost cause, such as "Connection refused". The outer ones only name layers, and the URL.
fn root_cause(error: reqwest::Error) -> String {
    let error = error.without_url();
    let innermost = std::iter::successors(error.source(), |cause| (*cause).source()).last();
    innermost.map_or_else(|| error.to_string(), ToString::to_string)
}
