//! An OpenTelemetry collector that keeps the traces which it receives.

use std::{net::IpAddr, sync::Arc};

use anyhow::{Context as _, Result};
use opentelemetry_proto::tonic::{
    collector::trace::v1::{
        ExportTraceServiceRequest, ExportTraceServiceResponse,
        trace_service_server::{TraceService, TraceServiceServer},
    },
    common::v1::{KeyValue, any_value::Value},
    trace::v1::Span,
};
use parking_lot::Mutex;
use prost::Message;
use rcgen::{CertifiedKey, generate_simple_self_signed};
use silhouette_harness::addresses::own_host;
use tokio::{net::TcpListener, task::JoinHandle};
use tonic::{
    Request, Response, Status,
    transport::{Identity, Server, ServerTlsConfig, server::TcpIncoming},
};

/// A running collector; it ends when it is dropped.
#[derive(Debug)]
pub struct Collector {
    endpoint: String,
    received: Received,
    server: JoinHandle<()>,
}

/// The spans that it has received.
#[derive(Debug, Clone, Default)]
struct Received {
    requests: Arc<Mutex<Vec<ExportTraceServiceRequest>>>,
}

/// A span, and the process that sent it.
#[derive(Debug, Clone)]
pub struct ReceivedSpan {
    /// `service.name` of its process.
    pub service: String,
    /// `service.instance.id` of its process.
    pub instance: String,
    pub span: Span,
}

impl ReceivedSpan {
    /// A text attribute of the span.
    pub fn attribute(&self, key: &str) -> Option<String> {
        text(&self.span.attributes, key)
    }
}

impl Collector {
    /// Starts a collector on a free port.
    pub async fn start() -> Result<Self> {
        Self::serve(Server::builder(), "http", own_host()).await
    }

    /// Starts one that speaks TLS. Returns it with its self-signed certificate.
    pub async fn with_tls() -> Result<(Self, String)> {
        let host = own_host();
        let CertifiedKey { cert, signing_key } = generate_simple_self_signed([host.to_string()])?;
        let tls = ServerTlsConfig::new().identity(Identity::from_pem(cert.pem(), signing_key.serialize_pem()));
        Ok((Self::serve(Server::builder().tls_config(tls)?, "https", host).await?, cert.pem()))
    }

    async fn serve(mut server: Server, scheme: &str, host: IpAddr) -> Result<Self> {
        let listener = TcpListener::bind((host, 0)).await.context("a collector cannot listen")?;
        let endpoint = format!("{scheme}://{}", listener.local_addr()?);
        let received = Received::default();
        let service = TraceServiceServer::new(received.clone());
        let server = tokio::spawn(async move {
            // Until it is aborted.
            server.add_service(service).serve_with_incoming(TcpIncoming::from(listener)).await.ok();
        });
        Ok(Self { endpoint, received, server })
    }

    /// The value for `OTEL_EXPORTER_OTLP_ENDPOINT`.
    pub fn endpoint(&self) -> String {
        self.endpoint.clone()
    }

    /// All spans so far.
    pub fn spans(&self) -> Vec<ReceivedSpan> {
        let mut spans = Vec::new();
        for resource in self.received.requests.lock().iter().flat_map(|request| &request.resource_spans) {
            let of = |key| resource.resource.as_ref().and_then(|resource| text(&resource.attributes, key));
            let (service, instance) = (of("service.name").unwrap_or_default(), of("service.instance.id"));
            let instance = instance.unwrap_or_default();
            let scoped = resource.scope_spans.iter().flat_map(|scope| &scope.spans);
            spans.extend(scoped.map(|span| ReceivedSpan {
                service: service.clone(),
                instance: instance.clone(),
                span: span.clone(),
            }));
        }
        spans
    }

    /// Everything that was sent, as bytes and as text.
    pub fn content(&self) -> Vec<u8> {
        let requests = self.received.requests.lock();
        let mut content: Vec<u8> = requests.iter().flat_map(Message::encode_to_vec).collect();
        content.extend(format!("{requests:?}").into_bytes());
        content
    }
}

impl Drop for Collector {
    fn drop(&mut self) {
        self.server.abort();
    }
}

#[tonic::async_trait]
impl TraceService for Received {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        self.requests.lock().push(request.into_inner());
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

fn text(attributes: &[KeyValue], key: &str) -> Option<String> {
    let attribute = attributes.iter().find(|attribute| attribute.key == key)?;
    match attribute.value.as_ref()?.value.as_ref()? {
        Value::StringValue(text) => Some(text.clone()),
        _ => None,
    }
}
