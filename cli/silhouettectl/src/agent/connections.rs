//! Accepts the agent's connections, and bounds their number and how long a client may keep one without using it.

use std::{
    convert::Infallible,
    io,
    net::SocketAddr,
    pin::pin,
    sync::Arc,
    time::{Duration, SystemTime},
};

use httpdate::fmt_http_date;
use hyper::{
    header::{DATE, HeaderValue},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::TokioIo;
use tokio::{
    net::{TcpListener, TcpSocket, TcpStream},
    sync::{Notify, Semaphore},
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::routes::{Port, Routes};
use crate::failure::Failure;

/// How many further connections the system holds until the agent accepts them.
const BACKLOG: u32 = 1_024;
/// Bounds a request's headers, in bytes.
const BUFFER_BYTES: usize = 32 << 10;

/// How long a lasting connection may be idle. Go's client gives up its own after 90 s, and so never sends a check on a
/// connection that the agent is just closing.
const IDLE_TIME: Duration = Duration::from_mins(2);
/// How long any other connection has to send its one request, or to take its answer.
const SHORT_TIME: Duration = Duration::from_secs(5);
/// The pause after a failure to accept, such as a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

impl Port {
    /// Both together stay well below the usual limit of 1,024 open files.
    const fn max_connections(self) -> usize {
        match self {
            Self::Checks => 512,
            Self::Probes => 64,
        }
    }

    /// How many of them may last beyond one request. The others are soon free again, so idle pools cannot lock callers out.
    const fn max_lasting_connections(self) -> usize {
        match self {
            Self::Checks => 256,
            Self::Probes => 0,
        }
    }
}

/// One of the agent's addresses.
#[derive(Debug)]
pub(super) struct Listener {
    socket: TcpListener,
    address: SocketAddr,
    port: Port,
}

impl Listener {
    pub(super) fn bind(address: SocketAddr, port: Port) -> Result<Self, Failure> {
        let bind = || -> io::Result<Self> {
            let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
            socket.set_reuseaddr(true)?;
            socket.bind(address)?;
            Ok(Self { address: socket.local_addr()?, socket: socket.listen(BACKLOG)?, port })
        };
        let flag = if port == Port::Checks { "--listen" } else { "--listen-probes" };
        bind().map_err(|error| Failure::Usage(format!("cannot listen on {address}: {error}; see {flag}")))
    }

    /// The address, with the port that the system has chosen.
    pub(super) const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves until it is told to stop, and has answered the requests in flight.
    pub(super) async fn serve(self, routes: Arc<Routes>, stop: CancellationToken) {
        let (port, mut connections) = (self.port, JoinSet::new());
        let lasting = Arc::new(Semaphore::new(port.max_lasting_connections()));
        loop {
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Some(_) = connections.join_next() => {}
                accepted = self.socket.accept(), if connections.len() < port.max_connections() => match accepted {
                    Ok((stream, _)) => {
                        let permit = Arc::clone(&lasting).try_acquire_owned().ok();
                        let (routes, stop) = (Arc::clone(&routes), stop.clone());
                        connections.spawn(async move {
                            serve_connection(stream, permit.is_some(), port, &routes, &stop).await;
                            drop(permit);
                        });
                    }
                    Err(_) => sleep(ACCEPT_PAUSE).await,
                },
            }
        }
        drop(self.socket);
        timeout(routes.deadline + SHORT_TIME, connections.join_all()).await.ok();
    }
}

/// Serves one connection. A single timer, which each request restarts, ends it if its client is idle, sends headers slowly, or
/// does not read.
async fn serve_connection(stream: TcpStream, is_lasting: bool, port: Port, routes: &Routes, stop: &CancellationToken) {
    stream.set_nodelay(true).ok();
    let requested = Notify::new();
    let service = service_fn(|request| {
        requested.notify_one();
        async move {
            let mut response = routes.answer(port, request).await;
            // The date that hyper would add never goes back, so it would stay wrong after the clock was corrected.
            if let Ok(date) = HeaderValue::try_from(fmt_http_date(SystemTime::now())) {
                response.headers_mut().insert(DATE, date);
            }
            Ok::<_, Infallible>(response)
        }
    });
    let mut server = http1::Builder::new();
    server.keep_alive(is_lasting).max_buf_size(BUFFER_BYTES);
    let mut connection = pin!(server.serve_connection(TokioIo::new(stream), service));
    let idle_timeout = if is_lasting { IDLE_TIME } else { SHORT_TIME };
    let (mut time_limit, mut is_stopping) = (idle_timeout, false);
    loop {
        tokio::select! {
            biased;
            // An error needs no report: the client has noticed it, or is gone.
            _ = &mut connection => return,
            () = requested.notified() => time_limit = routes.deadline + idle_timeout,
            () = stop.cancelled(), if !is_stopping => {
                is_stopping = true;
                connection.as_mut().graceful_shutdown();
            }
            () = sleep(time_limit) => return,
        }
    }
}
