//! Opens TCP connections to a name that may have several addresses.

use std::{
    collections::HashMap,
    io,
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::{
    net::{TcpStream, lookup_host},
    select,
    task::JoinSet,
    time::{sleep, timeout},
};

/// How long an address may take to accept a connection before the next one is tried as well (RFC 8305, section 5).
const HEAD_START: Duration = Duration::from_millis(250);
/// How long a connection waits for the resolver if the name's earlier addresses are known. A later answer serves the next one.
const RESOLVER_TIMEOUT: Duration = Duration::from_millis(100);

/// The addresses of each `HOST:PORT`. The one that was reached last is at the end.
type Addresses = HashMap<String, Vec<SocketAddr>>;

/// Starts each connection at the name's next address, and keeps the last addresses while resolving fails. Clones share both.
#[derive(Debug, Clone, Default)]
pub struct Dialer(Arc<Mutex<Addresses>>);

impl Dialer {
    /// Connects to `HOST:PORT`. It begins with the `preferred` address instead of the next one, if the name still has that.
    ///
    /// The error for a name that does not resolve has the kind [`io::ErrorKind::NotFound`].
    pub async fn dial(&self, name: &str, preferred: Option<IpAddr>) -> io::Result<TcpStream> {
        if let Ok(address) = name.parse() {
            return connect_to_any(vec![address]).await;
        }
        let (name, lookup) = (name.to_owned(), lookup_host(name.to_owned()));
        let unresolved = |error: io::Error| io::Error::new(io::ErrorKind::NotFound, error);
        self.dial_with(name, preferred, async move { Ok(lookup.await.map_err(unresolved)?.collect()) }).await
    }

    async fn dial_with(
        &self,
        name: String,
        preferred: Option<IpAddr>,
        lookup: impl Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    ) -> io::Result<TcpStream> {
        let is_known = self.lock().contains_key(&name);
        let (dialer, key) = (self.clone(), name.clone());
        let resolving = tokio::spawn(async move { lookup.await.map(|found| dialer.update(key, found)) });
        let resolved = if is_known {
            timeout(RESOLVER_TIMEOUT, resolving).await.unwrap_or(Ok(Ok(())))?
        } else {
            resolving.await?
        };

        let mut addresses = self.lock().get(&name).cloned().unwrap_or_default();
        addresses.sort_by_key(|address| Some(address.ip()) != preferred);
        // If the earlier addresses do not work either, the resolver's error is the one to report.
        let stream = connect_to_any(addresses).await.map_err(|error| resolved.err().unwrap_or(error))?;
        let reached = stream.peer_addr()?;
        self.lock().entry(name).or_default().sort_by_key(|address| *address == reached);
        Ok(stream)
    }

    /// Known addresses keep their order, because a resolver that rotates them could undo our own rotation.
    fn update(&self, name: String, mut found: Vec<SocketAddr>) {
        let mut all = self.lock();
        let known = all.entry(name).or_default();
        found.sort_by_key(|address| known.iter().position(|other| other == address));
        *known = found;
    }

    fn lock(&self) -> MutexGuard<'_, Addresses> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the first connection that one of these addresses accepts.
async fn connect_to_any(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let (mut untried, mut attempts, mut first_error) = (addresses.into_iter(), JoinSet::new(), None);
    loop {
        if let Some(address) = untried.next() {
            attempts.spawn(TcpStream::connect(address));
        }
        let ended = select! {
            ended = attempts.join_next() => ended.transpose()?,
            () = sleep(HEAD_START), if untried.len() > 0 => continue,
        };
        match ended {
            Some(Ok(stream)) => return stream.set_nodelay(true).map(|()| stream),
            Some(Err(error)) => first_error = first_error.or(Some(error)),
            None => return Err(first_error.unwrap_or_else(|| io::Error::other("the name has no address"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use tokio::net::TcpListener;

    use super::*;

    async fn listen() -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        (listener, address)
    }

    async fn reach(
        dialer: &Dialer,
        lookup: impl Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    ) -> io::Result<SocketAddr> {
        dialer.dial_with("lists.example:443".to_owned(), None, lookup).await?.peer_addr()
    }

    #[tokio::test]
    async fn addresses_take_turns_in_whatever_order_the_resolver_lists_them() {
        let (dialer, (_first, a), (_second, b)) = (Dialer::default(), listen().await, listen().await);
        for (resolved, expected) in [([a, b], a), ([a, b], b), ([b, a], a), ([b, a], b)] {
            assert_eq!(reach(&dialer, ready(Ok(resolved.into()))).await.unwrap(), expected);
        }
    }

    #[tokio::test]
    async fn the_last_addresses_are_used_while_the_resolver_fails_or_hangs() {
        let (dialer, (_listener, address)) = (Dialer::default(), listen().await);
        let failure = || ready(Err(io::Error::other("no such name")));
        assert_eq!(reach(&dialer, failure()).await.unwrap_err().to_string(), "no such name");
        reach(&dialer, ready(Ok(vec![address]))).await.unwrap();
        assert_eq!(reach(&dialer, failure()).await.unwrap(), address);
        assert_eq!(reach(&dialer, pending()).await.unwrap(), address);
    }

    #[tokio::test]
    async fn an_address_that_the_name_no_longer_has_is_not_used() {
        let (dialer, (_old, old), (_new, new)) = (Dialer::default(), listen().await, listen().await);
        reach(&dialer, ready(Ok(vec![old]))).await.unwrap();
        for _ in 0..2 {
            assert_eq!(reach(&dialer, ready(Ok(vec![new]))).await.unwrap(), new);
        }
    }
}
