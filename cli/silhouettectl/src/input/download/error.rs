//! Why a download fails, and what to do about it.

use std::{error::Error as _, io, path::PathBuf, time::Duration};

use humantime::format_duration;
use indicatif::BinaryBytes;
use reqwest::StatusCode;

/// Why a download failed. No message contains a header, or more of a URL than its origin.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DownloadError {
    #[error("only series publish takes a URL; download the file first")]
    NotSupported,
    #[error("it is not a valid http or https URL, nor an existing file; write special characters as %XX")]
    InvalidUrl,
    #[error("cannot read {}: {cause}", .path.display())]
    UnreadableHeaders { path: PathBuf, cause: io::Error },
    #[error("the file of --http-header-file does not exist; that flag takes the name of a file, not the header itself")]
    HeaderInPlaceOfFile,
    #[error("{0}")]
    InvalidProxy(String),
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
    #[error("after {attempts} attempts: {last}")]
    RetriesFailed { attempts: usize, last: Box<Self> },
    #[error(
        "{refusal}, which applies to the --from or --allow right before it, and so goes to {recipients}; if that is wrong, \
         move the flag, and revoke any token in its file"
    )]
    MisplacedHeaders { refusal: Box<Self>, recipients: String },
}

impl DownloadError {
    /// If the server has refused the credentials, adds which downloads get headers that may have been meant for another.
    pub(crate) fn naming_recipients(self, recipients: Option<String>) -> Self {
        match (&self, recipients) {
            (
                Self::Status { status: StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN, redirect: None },
                Some(recipients),
            ) => Self::MisplacedHeaders { refusal: self.into(), recipients },
            _ => self,
        }
    }

    /// The stable reason for a job's report, if the failure has one.
    pub(crate) fn reason(&self) -> Option<&'static str> {
        matches!(self, Self::RetryAfter { .. } | Self::Status { status: StatusCode::TOO_MANY_REQUESTS, .. })
            .then_some("FEED_RATE_LIMITED")
    }

    pub(crate) const fn requested_pause(&self) -> Option<Duration> {
        if let Self::RetryAfter { pause, .. } = self { Some(*pause) } else { None }
    }

    /// Whether another attempt soon would fail in the same way, or is unwelcome.
    pub(crate) fn is_permanent(&self) -> bool {
        match self {
            Self::Request { .. } | Self::CutOff { .. } | Self::Silent(_) | Self::TooSlow(_) => false,
            Self::Status { status, .. } => !status.is_server_error(),
            Self::NotSupported
            | Self::InvalidUrl
            | Self::UnreadableHeaders { .. }
            | Self::HeaderInPlaceOfFile
            | Self::InvalidProxy(_)
            | Self::InvalidHeader { .. }
            | Self::MisplacedHeaders { .. }
            | Self::RetryAfter { .. }
            | Self::Redirect(_)
            | Self::TooLarge(_)
            | Self::RetriesFailed { .. } => true,
        }
    }
}

fn after_redirect(origin: Option<&str>) -> String {
    origin.map_or_default(|origin| format!(" after a redirect to {origin}"))
}

fn advice(status: StatusCode, is_redirected: bool) -> &'static str {
    match status.as_u16() {
        401 | 403 if is_redirected => "credentials are not sent to another origin, so give the file's final URL",
        401 | 403 => {
            "check the credentials, and see --http-header-file (on Kubernetes, the entry headers of the Secret that secretName names)"
        }
        429 => "repeat the command later, and download less often",
        408 | 500.. => "repeat the command later",
        _ => "check the URL",
    }
}

/// The innermost cause, such as "Connection refused". The outer ones only name layers, and the URL.
pub(super) fn root_cause(error: reqwest::Error) -> String {
    let error = error.without_url();
    let innermost = std::iter::successors(error.source(), |cause| (*cause).source()).last();
    innermost.map_or_else(|| error.to_string(), ToString::to_string)
}
