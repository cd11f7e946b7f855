//! Where a server is: at a client address, which speaks gRPC, or at a URL, which serves only readers.

use std::{fmt, str::FromStr, sync::Arc};

use http::{Uri, uri::Authority};
use silhouette_http::is_loopback;
use url::Url;

use crate::Error;

/// A node's client address, `host:port`. A client's own [endpoints](crate::ClientBuilder::endpoint) may also be URLs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address(Arc<str>);

impl Address {
    /// Reads an endpoint that the user has given. Addresses that servers name are never URLs.
    pub(crate) fn of_endpoint(text: &str) -> Result<Self, Error> {
        // The URL is not quoted, since it may contain a password.
        let invalid = |problem: &str| Error::InvalidArgument(format!("the URL of an endpoint {problem}"));
        if !text.contains("://") {
            let with_url = |error| Error::InvalidArgument(format!("{error}, or a URL such as https://lists.example/"));
            return text.parse().map_err(with_url);
        }
        let url = Url::parse(text).map_err(|error| invalid(&format!("is not valid: {error}")))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(invalid("must begin with https:// or http://"));
        }
        if !url.username().is_empty() || url.password().is_some() || url.query().or(url.fragment()).is_some() {
            return Err(invalid("must have no user, password, query or fragment"));
        }
        url.as_str().parse::<Uri>().map_err(|error| invalid(&format!("is not valid: {error}")))?;
        Ok(Self(format!("{}/", url.as_str().trim_end_matches('/')).into()))
    }

    /// The address as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it is a URL, which serves only lookups and downloads.
    pub fn is_url(&self) -> bool {
        self.0.ends_with('/')
    }

    pub(crate) fn is_https(&self) -> bool {
        self.0.starts_with("https://")
    }

    /// Whether it is on this machine.
    pub(crate) fn is_loopback(&self) -> bool {
        self.0.parse().is_ok_and(|uri| is_loopback(&uri))
    }
}

impl FromStr for Address {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let complete = |authority: &Authority| {
            !authority.host().is_empty() && authority.port_u16().is_some() && !text.contains('@')
        };
        match text.parse() {
            Ok(authority) if complete(&authority) => Ok(Self(text.into())),
            _ => Err(Error::InvalidArgument(format!("endpoint \"{}\" is not host:port", text.escape_debug()))),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_host_and_a_port() {
        for good in ["127.0.0.1:7601", "[::1]:7601", "node-0.silhouette:7601", "https:443"] {
            assert_eq!(good.parse::<Address>().expect("parses").as_str(), good);
            assert!(!Address::of_endpoint(good).expect("parses").is_url(), "{good}");
        }
        for bad in ["", "host", ":7601", "host:", "host:99999", "http://host:1", "user@host:1", "a b:1", "host:1/path"]
        {
            assert!(bad.parse::<Address>().is_err(), "{bad}");
        }
    }

    #[test]
    fn all_spellings_of_a_url_are_one_endpoint() {
        for typed in ["https://lists.example/a", "https://lists.example/a/", "HTTPS://Lists.Example:443/a//"] {
            assert_eq!(Address::of_endpoint(typed).expect("parses").as_str(), "https://lists.example/a/");
        }
    }

    #[test]
    fn an_unusable_url_is_refused_without_quoting_it() {
        for bad in ["ftp://secret", "https://me:secret@host/", "https://host/?secret", "https://me:secret@host:99999"] {
            let message = Address::of_endpoint(bad).expect_err(bad).to_string();
            assert!(message.starts_with("the URL of an endpoint") && !message.contains("secret"), "{message}");
        }
    }

    #[test]
    fn only_the_host_decides_whether_an_endpoint_is_on_this_machine() {
        let is_local = |text| Address::of_endpoint(text).expect("parses").is_loopback();
        assert!(["localhost:1", "[::1]:1", "http://127.0.0.2/a", "http://[::1]:1"].into_iter().all(is_local));
        assert!(!["a.example:1", "http://a.example/localhost:1", "http://localhost.example"].into_iter().any(is_local));
    }
}
