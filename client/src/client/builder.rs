//! Builds a client from its settings.

use std::{path::PathBuf, sync::Arc, time::Duration};

use silhouette_tls::{ClientFiles, Connector, Dialing, ServerName, TlsError, WebTls};

use super::Client;
use crate::{
    Address, Agreement, Error,
    network::{Network, Settings, Web},
    request::TokenFile,
};

/// Nodes refuse a long run of chunks below 256 bytes. From this size on, no two chunks in a row are that short.
const MIN_CHUNK_BYTES: usize = 2 << 10;

/// Builds a [`Client`]; every setting but the endpoints has a default.
///
/// ```
/// use std::time::Duration;
/// use silhouette_client::{Agreement, Client};
///
/// # fn main() -> Result<(), silhouette_client::Error> {
/// let client = Client::builder()
///     .endpoints(["127.0.0.1:7611", "127.0.0.1:7612", "127.0.0.1:7613"])
///     .timeout(Duration::from_secs(60))
///     .agreement(Agreement::Majority)
///     .build()?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default)]
pub struct ClientBuilder {
    endpoints: Vec<String>,
    settings: Settings,
    credentials: Credentials,
}

/// Files with which a client proves who it is, and recognises nodes.
#[derive(Debug, Clone, Default)]
struct Credentials {
    authorities: Option<Authorities>,
    certificate: Option<(PathBuf, PathBuf)>,
    token_file: Option<PathBuf>,
    server_name: Option<String>,
}

/// Who may have issued the nodes' certificates.
#[derive(Debug, Clone)]
enum Authorities {
    File(PathBuf),
    System,
}

impl ClientBuilder {
    /// Adds a node by its client address, `host:port`, or the URL at which browsers read, such as `https://lists.example/`.
    ///
    /// A URL serves only lookups and downloads, and a client with one discovers no members. It is reached through the proxy in
    /// `HTTPS_PROXY`, `HTTP_PROXY` or `ALL_PROXY`, unless `NO_PROXY` has its host. Its certificate must come from
    /// [`Self::ca_certificate`], or else from a CA that the system trusts.
    #[must_use]
    pub fn endpoint(mut self, endpoint: impl Into<String>) -> Self {
        self.endpoints.push(endpoint.into());
        self
    }

    /// Adds several [endpoints](Self::endpoint). One reachable node is enough, because it lists the others.
    #[must_use]
    pub fn endpoints(mut self, endpoints: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.endpoints.extend(endpoints.into_iter().map(Into::into));
        self
    }

    /// Sets how long a call may go without progress, including retries, before it fails; 30 s by default. A long
    /// transfer may take longer as long as it makes progress, and so may a call that waits in line while other rounds make room.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.settings.timeout = timeout;
        self
    }

    /// Sets how long a node may take to respond before the call is retried at another node; 5 s by default. Lookups leave a
    /// silent server much sooner, wait longer on a slow link, and may make a second attempt after a fifth of this time.
    #[must_use]
    pub fn attempt_timeout(mut self, timeout: Duration) -> Self {
        self.settings.attempt_timeout = timeout;
        self
    }

    /// Sets the timeout for connecting to a node; 2 s by default.
    #[must_use]
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.settings.connect_timeout = timeout;
        self
    }

    /// Sets the first and the longest pause after every node was asked without success; 50 ms and 1 s by default.
    /// Pauses double each time, and each is randomly shortened by up to half.
    #[must_use]
    pub fn pauses(mut self, first: Duration, longest: Duration) -> Self {
        self.settings.first_pause = first;
        self.settings.longest_pause = longest.max(first);
        self
    }

    /// Sets whether the client discovers and uses members beyond the given endpoints; it does by default.
    #[must_use]
    pub fn discover_members(mut self, discover: bool) -> Self {
        self.settings.discover_members = discover;
        self
    }

    /// Sets how long a watch stays at one node without a change before it moves to another; 15 s by default.
    #[must_use]
    pub fn watch_refresh(mut self, after: Duration) -> Self {
        self.settings.watch_refresh = after;
        self
    }

    /// Sets the approximate size of an upload's chunks in bytes; 256 KiB by default, and at least 2 KiB. The server accepts up
    /// to 1 MiB.
    #[must_use]
    pub fn chunk_bytes(mut self, bytes: usize) -> Self {
        self.settings.chunk_bytes = bytes.max(MIN_CHUNK_BYTES);
        self
    }

    /// Sets how many chunks may be sent before the first of them is durable; 8 by default.
    #[must_use]
    pub fn chunks_in_flight(mut self, chunks: usize) -> Self {
        self.settings.chunks_in_flight = chunks.max(1);
        self
    }

    /// Sets the maximum number of a lookup's concurrent calls with queries; 4 by default. A call has up to 64 queries or 1 MiB.
    /// A lookup begins with one small call, and sends more at a time while answers are quick.
    #[must_use]
    pub fn queries_in_flight(mut self, queries: usize) -> Self {
        self.settings.queries_in_flight = queries.max(1);
        self
    }

    /// Sets the bound on the hints and downloads that the client keeps, in bytes. [`Mode::Auto`](crate::Mode::Auto) downloads
    /// nothing larger. What is being read stays in any case, and so do [refreshed copies](crate::Series::refresh).
    ///
    /// By default the bound is 1 GiB, but the four lists or rounds that were read last stay whatever their size.
    #[must_use]
    pub fn cache_bytes(mut self, bytes: u64) -> Self {
        self.settings.cache_bytes = Some(bytes);
        self
    }

    /// Sets how many nodes must give the same description of a round and the same answers to queries; one by default.
    /// This takes precedence over [`Client::with_default_agreement`].
    #[must_use]
    pub fn agreement(mut self, agreement: Agreement) -> Self {
        self.settings.agreement = Some(agreement);
        self
    }

    /// Speaks TLS with nodes whose certificates these authorities issued (a PEM file), and never plaintext. The files of
    /// this and the following settings are read again when they change.
    #[must_use]
    pub fn ca_certificate(mut self, file: impl Into<PathBuf>) -> Self {
        self.credentials.authorities = Some(Authorities::File(file.into()));
        self
    }

    /// Speaks TLS with nodes whose certificates come from a CA that the operating system trusts, and never plaintext. This
    /// replaces [`Self::ca_certificate`].
    #[must_use]
    pub fn system_ca(mut self) -> Self {
        self.credentials.authorities = Some(Authorities::System);
        self
    }

    /// Presents a certificate to nodes (PEM files), but never to a URL.
    #[must_use]
    pub fn certificate(mut self, certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        self.credentials.certificate = Some((certificate.into(), key.into()));
        self
    }

    /// Sends the token in this file with each request. Without TLS, only nodes on this machine get it.
    #[must_use]
    pub fn token_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.credentials.token_file = Some(file.into());
        self
    }

    /// Expects this name in the nodes' certificates, instead of the host that is dialled.
    #[must_use]
    pub fn server_name(mut self, name: impl Into<String>) -> Self {
        self.credentials.server_name = Some(name.into());
        self
    }

    /// Builds the client. It connects when it is first used.
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] if there are no endpoints, if one is neither `host:port` nor a URL, or if a file cannot be
    /// used.
    pub fn build(mut self) -> Result<Client, Error> {
        let endpoints = self.endpoints.iter().map(|text| Address::of_endpoint(text)).collect::<Result<Vec<_>, _>>()?;
        if endpoints.is_empty() {
            return Err(Error::InvalidArgument("a client needs at least one endpoint".to_owned()));
        }
        if !endpoints.iter().all(Address::is_url) {
            self.settings.tls = self.credentials.tls()?;
        }
        if endpoints.iter().any(Address::is_url) {
            self.settings.web = Some(Arc::new(self.credentials.web(&endpoints, &self.settings)?));
            // Otherwise a server could lead this client past its proxy, and its token to another host.
            self.settings.discover_members = false;
        }
        self.settings.token = self.credentials.token_file.as_deref().map(TokenFile::open).transpose()?;
        let exposes_token =
            |endpoint: &&Address| self.settings.token.is_some() && !self.settings.keeps_secrets(endpoint);
        if let Some(endpoint) = endpoints.iter().find(exposes_token) {
            let remedy =
                if endpoint.is_url() { "use https" } else { "add --cacert (`ca_certificate` in Rust and Python)" };
            let problem = format!("a token is not sent to {endpoint} in plaintext; {remedy}");
            return Err(Error::InvalidArgument(problem));
        }
        Ok(Client::new(Arc::new(Network::new(endpoints, self.settings))))
    }
}

impl Credentials {
    /// Opens secured connections. The files are read now for the first time.
    fn tls(&self) -> Result<Option<Connector>, Error> {
        let Some(authorities) = self.authorities.clone() else {
            if self.certificate.is_some() || self.server_name.is_some() {
                let problem = "a certificate and a server name need --cacert (`ca_certificate` in Rust and Python)";
                return Err(Error::InvalidArgument(problem.to_owned()));
            }
            return Ok(None);
        };
        let (own, server_name) = (self.certificate.clone(), self.server_name()?);
        let connector = match authorities {
            Authorities::File(authorities) => connector(ClientFiles { authorities, own, server_name }.watched()),
            Authorities::System => ClientFiles::watched_with_system_authorities(own, server_name).and_then(connector),
        };
        connector.map(Some).map_err(|error| Error::InvalidArgument(error.to_string()))
    }

    /// Prepares the connections to the URLs among these endpoints.
    fn web(&self, endpoints: &[Address], settings: &Settings) -> Result<Web, Error> {
        let plaintext = endpoints.iter().find(|endpoint| endpoint.is_url() && !endpoint.is_https());
        if let Some(url) = plaintext.filter(|_| self.authorities.is_some()) {
            let problem = format!("a CA was given, so the connection must use TLS; use https in place of {url}");
            return Err(Error::InvalidArgument(problem));
        }
        let tls = WebTls::trusting(match &self.authorities {
            Some(Authorities::File(file)) => Some(file.clone()),
            Some(Authorities::System) | None => None,
        });
        let open_timeout = settings.connect_timeout.max(settings.timeout);
        match &tls {
            Err(error) if endpoints.iter().any(Address::is_https) => Err(Error::InvalidArgument(error.to_string())),
            _ => Web::new(
                endpoints,
                settings.dialer.clone(),
                settings.connect_timeout,
                open_timeout,
                tls,
                self.server_name()?,
            ),
        }
    }

    fn server_name(&self) -> Result<Option<ServerName<'static>>, Error> {
        let parse = |name: String| {
            let problem = format!("server name \"{}\" is not a host name", name.escape_debug());
            ServerName::try_from(name).map_err(|_| Error::InvalidArgument(problem))
        };
        self.server_name.clone().map(parse).transpose()
    }
}

/// A connector with these settings, if they can be read now.
fn connector(settings: impl Fn() -> Result<Dialing, TlsError> + Send + Sync + 'static) -> Result<Connector, TlsError> {
    settings()?;
    Ok(Connector::new(settings))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_checked_before_anything_is_sent() {
        assert!(Client::builder().endpoint("127.0.0.1:7601").build().is_ok());
        assert!(matches!(Client::builder().build(), Err(Error::InvalidArgument(_))));
        assert!(matches!(Client::builder().endpoint("nowhere").build(), Err(Error::InvalidArgument(_))));
    }
}
