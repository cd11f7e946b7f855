//! Explains the responses of web servers and proxies that answer in place of a Silhouette server. Pure.

use std::time::Duration;

use http::{
    HeaderMap, StatusCode,
    header::{CONTENT_TYPE, LOCATION},
};

use super::SERVICE;
use crate::{error::for_people, network::Failure};

/// Whether the same request may get another status later.
pub(super) fn is_temporary(status: StatusCode) -> bool {
    matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT)
        || (status.is_server_error()
            && !matches!(status, StatusCode::NOT_IMPLEMENTED | StatusCode::NETWORK_AUTHENTICATION_REQUIRED))
}

/// The failure for a server that limits its readers' rate, or asks them for a pause.
pub(super) fn throttled(status: StatusCode, pause: Option<Duration>) -> Failure {
    let advice = match pause {
        Some(pause) => format!("try again in {}", for_people(pause)),
        None => "look keys up less often, or ask for a higher limit".to_owned(),
    };
    Failure::Throttled { cause: format!("it answered with HTTP status {status}; {advice}"), pause }
}

/// The failure for a response that is not gRPC-Web.
pub(super) fn of_response(status: StatusCode, headers: &HeaderMap) -> Failure {
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let answered = format!("it answered with HTTP status {status}");
    Failure::foreign(match status {
        StatusCode::PROXY_AUTHENTICATION_REQUIRED => return of_proxy(status),
        StatusCode::TOO_MANY_REQUESTS => return throttled(status, None),
        _ if is_temporary(status) => return Failure::NotSent(format!("{answered}; the servers behind it may be down")),
        StatusCode::PAYLOAD_TOO_LARGE => format!("{answered}; its proxy must accept requests of 2 MiB"),
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::NETWORK_AUTHENTICATION_REQUIRED => {
            format!("{answered}; a proxy or gateway on the way does not let this client through")
        }
        _ if status.is_success() => {
            let content = header(CONTENT_TYPE).and_then(|text| text.split(';').next()).unwrap_or("other content");
            format!(
                "{answered}, but with {content} instead of gRPC-Web; check the URL, and whether this network has a login page"
            )
        }
        _ if let Some(location) = header(LOCATION) => {
            // The query of a login page can be long, and may identify its visitor.
            let end = location.find(SERVICE).map(|slash| slash + 1).or(location.find('?'));
            let target = &location[..end.unwrap_or(location.len())];
            format!("{answered}, which redirects to {target}; use that URL if the list has moved there")
        }
        _ => format!("{answered}; check the URL, including its scheme and its path"),
    })
}

/// The failure for a forward proxy that does not pass a request on.
pub(super) fn of_proxy(status: StatusCode) -> Failure {
    let answered = format!("the proxy answered with HTTP status {status}");
    match status {
        // Some proxies answer a wrong password with 401.
        StatusCode::PROXY_AUTHENTICATION_REQUIRED | StatusCode::UNAUTHORIZED => Failure::foreign(format!(
            "{answered}; give it valid credentials, as in HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT"
        )),
        _ if is_temporary(status) => {
            Failure::NotSent(format!("{answered}; check that it can reach this host and port"))
        }
        _ => {
            Failure::foreign(format!("{answered}; ask its administrator to allow this host and port, or see NO_PROXY"))
        }
    }
}
