//! The connection to the API server. It counts calls, limits their number and adds a timeout.
//!
//! A call ends when its response has been read completely. Limit and timeout apply to a watch only until it has begun.
//! The API server ends each watch after the time that the request names. One that lasts longer has lost its connection, and fails.

use std::{
    error::Error,
    iter,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::{Duration, Instant},
};

use futures::future::BoxFuture;
use http::{Method, Request, Response, Uri};
use http_body::{Frame, SizeHint};
use kube::{
    Client, Config,
    client::{Body, ClientBuilder},
    runtime::watcher,
};
use tokio::{
    select,
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Sleep, sleep},
};
use tower::{Layer, Service};

use crate::telemetry::Metrics;

/// How long a watch lasts before it is renewed, so that a silent one is noticed within a minute.
const WATCH_SECONDS: u32 = 50;

/// How late the end of a watch may be. After five seconds, the library would renew it without a word.
const WATCH_MARGIN: Duration = Duration::from_secs(4);

/// The configuration from which all watches start.
pub(crate) fn watch_config() -> watcher::Config {
    watcher::Config::default().timeout(WATCH_SECONDS)
}

#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    /// Maximum number of requests whose responses have not been read completely. Watches count until they begin.
    pub in_flight: usize,
    /// Timeout for the complete response; for a watch, until it begins.
    pub time_limit: Duration,
}

/// Creates a client, without sending a request.
pub fn connect(mut config: Config, bounds: Bounds, metrics: Arc<Metrics>) -> kube::Result<Client> {
    // The next pass handles temporary failures. The library would retry an eviction that the budget refuses fifteen
    // times.
    config.default_retry = false;
    config.proxy_url = config.proxy_url.map(with_scheme);
    let layer =
        CallLayer { permits: Arc::new(Semaphore::new(bounds.in_flight)), time_limit: bounds.time_limit, metrics };
    Ok(ClientBuilder::try_from(config)?.with_layer(&layer).build())
}

/// As for kubectl, a proxy without a scheme speaks HTTP.
fn with_scheme(proxy: Uri) -> Uri {
    if proxy.scheme().is_some() { proxy } else { format!("http://{proxy}").parse().unwrap_or(proxy) }
}

/// The layer that counts and limits calls.
#[derive(Clone)]
struct CallLayer {
    permits: Arc<Semaphore>,
    time_limit: Duration,
    metrics: Arc<Metrics>,
}

impl<S> Layer<S> for CallLayer {
    type Service = CallService<S>;

    fn layer(&self, inner: S) -> CallService<S> {
        CallService { inner, layer: self.clone() }
    }
}

/// The service that the layer wraps.
struct CallService<S> {
    inner: S,
    layer: CallLayer,
}

impl<S, B> Service<Request<Body>> for CallService<S>
where
    S: Service<Request<Body>, Response = Response<B>>,
    S::Future: Send + 'static,
    S::Error: Into<Box<dyn Error + Send + Sync>>,
    B: http_body::Body,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    type Response = Response<ResponseBody<B>>;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.inner.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let verb = verb(request.method(), request.uri().query());
        let resource = resource(request.uri().path());
        let watch_time = watch_time(request.uri().query());
        let response = self.inner.call(request);
        let CallLayer { permits, time_limit, metrics } = self.layer.clone();
        Box::pin(async move {
            let permit = permits.acquire_owned().await?;
            let (sent, mut deadline) = (Instant::now(), Box::pin(sleep(time_limit)));
            let response = select! {
                response = response => Some(response),
                () = &mut deadline => None,
            };
            let status = match &response {
                Some(Ok(response)) => Some(response.status().as_u16()),
                _ => None,
            };
            metrics.record_api_call(verb, &resource, status, sent.elapsed());
            match response {
                Some(Ok(response)) if verb == WATCH => {
                    Ok(response.map(|body| ResponseBody::of_watch(body, watch_time)))
                }
                Some(Ok(response)) => {
                    Ok(response.map(|body| ResponseBody::bounded(body, deadline, time_limit, permit)))
                }
                Some(Err(error)) => Err(with_causes(error.into().as_ref()).into()),
                None => Err(format!("no answer within {:.1} s", time_limit.as_secs_f64()).into()),
            }
        })
    }
}

/// Formats an error with all its causes: the connection's own errors contain neither address nor cause.
fn with_causes(error: &(dyn Error + 'static)) -> String {
    let causes = iter::successors(error.source(), |cause: &&(dyn Error + 'static)| (*cause).source());
    causes.fold(error.to_string(), |message, cause| format!("{message}: {cause}"))
}

/// The verb of a request whose response does not end.
const WATCH: &str = "watch";

/// The RBAC verb of a request, except that a list counts as a get.
fn verb(method: &Method, query: Option<&str>) -> &'static str {
    let watches = || query.is_some_and(|query| query.split('&').any(|part| part == "watch=true" || part == "watch=1"));
    match *method {
        Method::GET if watches() => WATCH,
        Method::GET => "get",
        Method::POST => "create",
        Method::PUT => "update",
        Method::PATCH => "patch",
        Method::DELETE => "delete",
        _ => "other",
    }
}

/// The time after which the API server is to end a watch.
fn watch_time(query: Option<&str>) -> Option<Duration> {
    let seconds = query?.split('&').find_map(|part| part.strip_prefix("timeoutSeconds="))?;
    seconds.parse().ok().map(Duration::from_secs)
}

/// The resource in a path with its subresource, such as `pods/eviction`. Object names are left out, because each would
/// create a new time series.
fn resource(path: &str) -> String {
    let mut parts = path.trim_matches('/').split('/');
    let beyond_version = match parts.next() {
        Some("api") => parts.next(),
        Some("apis") => parts.nth(1),
        _ => return "other".to_owned(),
    };
    if beyond_version.is_none() {
        return "other".to_owned();
    }
    let parts: Vec<&str> = parts.collect();
    let parts = match parts.as_slice() {
        ["namespaces", _, rest @ ..] if !rest.is_empty() => rest,
        all => all,
    };
    match parts {
        [] => "other".to_owned(),
        [resource] | [resource, _] => (*resource).to_owned(),
        [resource, _, subresource, ..] => format!("{resource}/{subresource}"),
    }
}

struct ResponseBody<B> {
    body: Pin<Box<B>>,
    limits: Option<BodyLimits>,
}

/// Limits of a body that ends.
struct BodyLimits {
    /// The timeout, counted from when the request was sent.
    deadline: Pin<Box<Sleep>>,
    time_limit: Duration,
    /// The request counts as in flight until this permit is dropped. A watch has none.
    permit: Option<OwnedSemaphorePermit>,
}

impl<B> ResponseBody<B> {
    /// The body of a watch that the API server is to end after this time.
    fn of_watch(body: B, time: Option<Duration>) -> Self {
        let limits = |time_limit| BodyLimits { deadline: Box::pin(sleep(time_limit)), time_limit, permit: None };
        Self { body: Box::pin(body), limits: time.map(|time| limits(time + WATCH_MARGIN)) }
    }

    /// A body that must end before `deadline`, which elapses `time_limit` after the request.
    fn bounded(body: B, deadline: Pin<Box<Sleep>>, time_limit: Duration, permit: OwnedSemaphorePermit) -> Self {
        Self { body: Box::pin(body), limits: Some(BodyLimits { deadline, time_limit, permit: Some(permit) }) }
    }
}

impl<B> http_body::Body for ResponseBody<B>
where
    B: http_body::Body,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    type Data = B::Data;
    type Error = Box<dyn Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Self::Data>, Self::Error>>> {
        if let Poll::Ready(frame) = self.body.as_mut().poll_frame(cx) {
            return Poll::Ready(frame.map(|frame| frame.map_err(Into::into)));
        }
        let Some(BodyLimits { deadline, time_limit, permit }) = &mut self.limits else { return Poll::Pending };
        deadline.as_mut().poll(cx).map(|()| {
            let what = if permit.is_some() { "the answer" } else { "the watch has gone silent: it" };
            let message = format!("{what} did not end within {:.1} s", time_limit.as_secs_f64());
            Some(Err(message.into()))
        })
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, pin::pin, sync::Arc};

    use futures::{StreamExt as _, TryStreamExt as _};
    use k8s_openapi::api::core::v1::Pod;
    use kube::{
        Api, Client, Config,
        api::{ListParams, WatchParams},
    };
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::{TcpListener, TcpStream},
        sync::mpsc,
        time::{sleep, timeout},
    };

    use super::{Bounds, connect, *};
    use crate::telemetry::Metrics;

    #[test]
    fn object_names_do_not_create_metric_series() {
        for (path, expected) in [
            ("/api/v1/namespaces/team/pods", "pods"),
            ("/api/v1/pods", "pods"),
            ("/api/v1/namespaces/team/pods/demo-1", "pods"),
            ("/api/v1/namespaces/team/pods/demo-1/eviction", "pods/eviction"),
            ("/api/v1/nodes/machine-1", "nodes"),
            ("/apis/apps/v1/namespaces/team/statefulsets/demo", "statefulsets"),
            ("/apis/silhouette.dev/v1alpha1/silhouetteclusters", "silhouetteclusters"),
            (
                "/apis/silhouette.dev/v1alpha1/namespaces/team/silhouetteclusters/demo/status",
                "silhouetteclusters/status",
            ),
            ("/api/v1/namespaces/team", "namespaces"),
            ("/version", "other"),
            ("/api", "other"),
            ("/apis/apps", "other"),
        ] {
            assert_eq!(resource(path), expected, "{path}");
        }
    }

    #[derive(Debug, thiserror::Error)]
    #[error("cannot connect")]
    struct CannotConnect(#[source] std::io::Error);

    #[test]
    fn errors_are_reported_with_their_causes() {
        let refused = std::io::Error::other("connection refused");
        assert_eq!(with_causes(&CannotConnect(refused)), "cannot connect: connection refused");
    }

    #[test]
    fn a_watch_is_not_a_read() {
        assert_eq!(verb(&Method::GET, Some("labelSelector=x&watch=true")), "watch");
        assert_eq!(verb(&Method::GET, Some("labelSelector=watch")), "get");
        assert_eq!(verb(&Method::POST, None), "create");
    }

    const TIME_LIMIT: Duration = Duration::from_millis(300);

    fn client(address: SocketAddr, in_flight: usize) -> Client {
        let config = Config::new(format!("http://{address}").parse().expect("a URI"));
        connect(config, Bounds { in_flight, time_limit: TIME_LIMIT }, Arc::new(Metrics::default())).expect("a client")
    }

    /// Waits for a request, and sends the beginning of a response that never completes.
    async fn begin_response(listener: &TcpListener, beginning: &str) -> TcpStream {
        let (mut connection, _) = listener.accept().await.expect("a connection");
        let mut request = [0; 4096];
        assert!(connection.read(&mut request).await.expect("a request") > 0);
        let head = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 100000\r\n\r\n";
        connection.write_all(format!("{head}{beginning}").as_bytes()).await.expect("it is written");
        connection
    }

    #[tokio::test]
    async fn a_response_that_stalls_times_out() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a listener");
        let pods: Api<Pod> = Api::namespaced(client(listener.local_addr().expect("an address"), 1), "n");
        let everything = ListParams::default();
        let (listed, _connection) = tokio::join!(
            timeout(Duration::from_mins(1), pods.list(&everything)),
            begin_response(&listener, r#"{"kind":"PodList","items":["#)
        );
        let error = listed.expect("it times out").expect_err("it did not end").to_string();
        assert!(error.contains("did not end within 0.3 s"), "{error}");
    }

    #[tokio::test]
    async fn a_watch_that_outlasts_its_time_fails_and_is_renewed() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a listener");
        let pods: Api<Pod> = Api::namespaced(client(listener.local_addr().expect("an address"), 1), "n");
        let mut events = watcher::watcher(pods, watch_config().timeout(1).streaming_lists()).boxed();
        let failure = async {
            let failures = events.by_ref().filter_map(async |event| event.err());
            pin!(failures).next().await.expect("a watcher does not end").to_string()
        };
        let (failure, _silent) = tokio::join!(failure, begin_response(&listener, ""));
        assert!(failure.contains("the watch has gone silent"), "{failure}");
        select! {
            _ = events.count() => unreachable!("a watcher does not end"),
            _renewed = begin_response(&listener, "") => {}
        }
    }

    #[tokio::test]
    async fn a_proxy_may_be_given_without_a_scheme() {
        let proxy = TcpListener::bind("127.0.0.1:0").await.expect("a listener");
        let mut config = Config::new(Uri::from_static("http://kubernetes.example:6443"));
        config.proxy_url = Some(proxy.local_addr().expect("an address").to_string().parse().expect("a URI"));
        let bounds = Bounds { in_flight: 1, time_limit: Duration::from_mins(1) };
        let client = connect(config, bounds, Arc::new(Metrics::default())).expect("a client");
        let received = async {
            let mut request = [0; 31];
            proxy.accept().await.expect("a connection").0.read_exact(&mut request).await.expect("a request");
            request
        };
        assert_eq!(&tokio::join!(received, client.apiserver_version()).0, b"CONNECT kubernetes.example:6443");
    }

    #[tokio::test]
    async fn a_request_counts_until_its_response_is_read_and_a_watch_until_it_begins() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a listener");
        let pods: Api<Pod> = Api::namespaced(client(listener.local_addr().expect("an address"), 1), "n");
        let (watches, nothing) = (WatchParams::default(), ListParams::default());
        let (watch, mut connection) = tokio::join!(pods.watch(&watches, "1"), begin_response(&listener, ""));
        let mut watch = watch.expect("it begins").boxed();

        // Two lists after the watch has begun: the second is sent once the first timed out, and not before.
        let (sent, mut order) = mpsc::unbounded_channel();
        let list = async |which: &'static str| {
            pods.list(&nothing).await.expect_err("it does not end");
            sent.send(which).expect("a listener exists");
        };
        let serve = async {
            let _first = begin_response(&listener, "").await;
            let _second = begin_response(&listener, "").await;
            sent.send("the second was sent").expect("a listener exists");
            sleep(TIME_LIMIT * 2).await;
        };
        tokio::join!(list("one timed out"), list("one timed out"), serve);
        assert_eq!(order.recv().await, Some("one timed out"));
        assert_eq!(order.recv().await, Some("the second was sent"));

        // Longer than any other response may take.
        let event = r#"{"type":"ADDED","object":{"metadata":{"name":"demo-0","resourceVersion":"2"}}}"#;
        connection.write_all(format!("{event}\n").as_bytes()).await.expect("it is written");
        let seen = watch.try_next().await.expect("the watch continues");
        assert!(matches!(seen, Some(kube::api::WatchEvent::Added(_))), "{seen:?}");
    }
}
