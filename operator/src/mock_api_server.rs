//! A mock of the API server for unit tests: it records each request and returns prepared responses in order.

use std::{collections::VecDeque, sync::Arc};

use http::{Request, Response, StatusCode};
use kube::{Client, client::Body};
use parking_lot::Mutex;
use serde_json::{Value, json};

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct RecordedRequest {
    /// Such as `PATCH /api/v1/namespaces/ns/pods/demo-1?force=true`.
    pub(crate) line: String,
    /// The body; null if there is none.
    pub(crate) body: Value,
}

#[derive(Clone, Default)]
pub(crate) struct MockApiServer {
    sent: Arc<Mutex<Vec<RecordedRequest>>>,
    answers: Arc<Mutex<VecDeque<(StatusCode, Value)>>>,
}

impl MockApiServer {
    /// Adds a response with this body.
    pub(crate) fn answers(self, code: u16, body: Value) -> Self {
        self.answers.lock().push_back((StatusCode::from_u16(code).expect("a code"), body));
        self
    }

    /// Adds an error response in the API server's format.
    pub(crate) fn fails(self, code: u16, reason: &str, message: &str) -> Self {
        let status = json!({
            "kind": "Status", "apiVersion": "v1", "metadata": {},
            "status": "Failure", "code": code, "reason": reason, "message": message,
        });
        self.answers(code, status)
    }

    /// A client that sends its requests to this mock.
    pub(crate) fn client(&self) -> Client {
        let api_server = self.clone();
        let service = tower::service_fn(move |request: Request<Body>| {
            let api_server = api_server.clone();
            async move {
                let line = format!("{} {}", request.method(), request.uri());
                let body = request.into_body().collect_bytes().await?;
                let body = if body.is_empty() { Value::Null } else { serde_json::from_slice(&body).expect("JSON") };
                api_server.sent.lock().push(RecordedRequest { line, body });
                let (code, body) = api_server.answers.lock().pop_front().expect("an answer for each request");
                let mut answer = Response::new(Body::from(body.to_string().into_bytes()));
                *answer.status_mut() = code;
                Ok::<_, kube::Error>(answer)
            }
        });
        Client::new(service, "ns")
    }

    pub(crate) fn sent(&self) -> Vec<RecordedRequest> {
        self.sent.lock().clone()
    }
}
