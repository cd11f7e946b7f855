//! The agent's responses and `openapi.json` agree: neither has a route, status, reason or field that the other lacks.
//! On the way, every kind of bad request is refused.

mod schemas;

use std::{collections::BTreeSet, fs, net::SocketAddr};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use serde_json::{Value, json};
use silhouette_client::lists::{KeyKind, ListBuilder};
use silhouette_harness::{
    Agent,
    waiting::{TIME_LIMIT, eventually},
};
use silhouette_tests::{documentation::page::root, system::next_seed};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};

use self::schemas::Description;
use crate::the_agent_checks_keys::{PATIENT, Provider};

const CHECK: &str = "/v1/lists/{series}/check";
const LOCAL: &str = "Host: localhost\r\n";
const LOCAL_JSON: &str = "Host: localhost\r\nContent-Type: application/json; charset=utf-8\r\n";
/// Each request has this in its keys, and no refusal may repeat it.
const SECRET: &str = "secret";

/// A request for a route of the description.
#[derive(Clone, Copy)]
struct Request<'a> {
    method: &'a str,
    route: &'a str,
    series: &'a str,
    headers: &'a str,
    body: &'a str,
    /// How many more bytes it announces than it sends.
    missing_bytes: usize,
}

const VALID: Request<'_> = Request {
    method: "POST",
    route: CHECK,
    series: "blocklist",
    headers: LOCAL_JSON,
    body: r##"{"keys": ["phishing.example", "bare.example", "secret.example", "#secret"]}"##,
    missing_bytes: 0,
};

const fn get(route: &str) -> Request<'_> {
    Request { method: "GET", route, headers: LOCAL, body: "", ..VALID }
}

struct Response {
    status: u16,
    /// In lower case.
    head: String,
    /// A string unless it is JSON.
    body: Value,
}

impl Response {
    fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

async fn send(agent: &Agent, request: Request<'_>) -> Result<Response> {
    let Request { method, headers, body, .. } = request;
    let (path, length) = (request.route.replace("{series}", request.series), body.len() + request.missing_bytes);
    let text =
        format!("{method} {path} HTTP/1.1\r\n{headers}Connection: close\r\nContent-Length: {length}\r\n\r\n{body}");
    let answer = read_until_closed(open(agent.address(), &text).await?).await?;
    let (head, body) = answer.split_once("\r\n\r\n").with_context(|| format!("the answer is {answer:?}"))?;
    let (status, head) = (head.split(' ').nth(1).context("it has no status")?.parse()?, head.to_lowercase());
    let body = if head.contains("content-type: application/json") { serde_json::from_str(body)? } else { json!(body) };
    Ok(Response { status, head, body })
}

async fn open(address: SocketAddr, sent: &str) -> Result<TcpStream> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(sent.as_bytes()).await?;
    Ok(stream)
}

async fn read_until_closed(mut stream: TcpStream) -> Result<String> {
    let mut answer = String::new();
    timeout(TIME_LIMIT, stream.read_to_string(&mut answer)).await.context("the connection stays open")??;
    Ok(answer)
}

/// Sends a request, requires this status, and holds the response against the description. Returns its body.
async fn exchange(description: &mut Description, agent: &Agent, request: Request<'_>, status: u16) -> Result<Value> {
    let (response, route) = (send(agent, request).await?, request.route);
    ensure!(response.status == status, "{route} got {} instead of {status}: {}", response.status, response.body);
    ensure!(!response.head.contains("access-control"), "a web page is given permission: {}", response.head);
    ensure!(!response.body.to_string().contains(SECRET), "a key is repeated: {}", response.body);
    // A 405 is described under the method that it recommends.
    let method = if status == 405 { response.header("allow").context("it has no Allow")? } else { request.method };
    let media_type = response.header("content-type").and_then(|value| value.split(';').next()).unwrap_or_default();
    description.check_response(method, route, status, media_type, &response.body)?;
    if status == 200 && route == CHECK {
        description.check_request(method, route, &serde_json::from_str(request.body)?)?;
    }
    Ok(response.body)
}

/// The routes that the agent names when it is asked for another.
async fn routes_of(agent: &Agent) -> Result<BTreeSet<String>> {
    let Response { status, body, .. } = send(agent, get("/")).await?;
    ensure!(status == 404 && body["error"]["reason"] == "UNKNOWN_ROUTE", "{body}");
    let (_, routes) =
        body["error"]["message"].as_str().and_then(|text| text.split_once(": ")).context("it names none")?;
    Ok(routes.split(", ").map(str::to_owned).collect())
}

async fn refuse_bad_requests(description: &mut Description, agent: &Agent) -> Result<()> {
    let many = |keys: usize| json!({ "keys": vec![SECRET; keys] }).to_string();
    let (too_many, too_large) = (many(1_001), json!({ "keys": [SECRET.repeat(1 << 20)] }).to_string());
    for (request, status, reason) in [
        (Request { body: r#"{"key": ["secret"]}"#, ..VALID }, 400, "INVALID_REQUEST"),
        (Request { body: r#"{"keys": [], "secret": true}"#, ..VALID }, 400, "INVALID_REQUEST"),
        (Request { body: r#"{"keys": []}"#, ..VALID }, 400, "INVALID_REQUEST"),
        (Request { body: "secret", ..VALID }, 400, "INVALID_REQUEST"),
        (Request { series: SECRET, ..VALID }, 404, "UNKNOWN_SERIES"),
        (Request { body: &too_many, ..VALID }, 413, "TOO_MANY_KEYS"),
        (Request { body: &too_large, ..VALID }, 413, "BODY_TOO_LARGE"),
        (Request { headers: LOCAL, ..VALID }, 415, "WRONG_CONTENT_TYPE"),
        (Request { headers: "Host: localhost\r\nContent-Type: text/plain\r\n", ..VALID }, 415, "WRONG_CONTENT_TYPE"),
    ] {
        assert_eq!(exchange(description, agent, request, status).await?["error"]["reason"], reason);
    }
    let most = many(usize::try_from(description.max_keys()?)?);
    ensure!(most.len() + SECRET.len() + 3 == too_many.len(), "the description has another limit");
    exchange(description, agent, Request { series: "bytes", body: &most, ..VALID }, 200).await?;

    for route in description.routes() {
        let (method, route) = route.split_once(' ').context("a route has a method")?;
        for (request, status, reason) in [
            (Request { method, route, headers: "Host: secret.example\r\n", ..VALID }, 403, "FOREIGN_HOST"),
            (Request { method, route, headers: "Host: localhost\r\nOrigin: null\r\n", ..VALID }, 403, "WEB_PAGE"),
            (Request { method: if method == "GET" { "POST" } else { "GET" }, route, ..VALID }, 405, "WRONG_METHOD"),
        ] {
            assert_eq!(exchange(description, agent, request, status).await?["error"]["reason"], reason);
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_and_the_description_have_the_same_routes_statuses_and_fields() -> Result<()> {
    let shipped = fs::read_to_string(root().join("cli/silhouettectl/src/agent/openapi.json"))?;
    let shipped: Value = serde_json::from_str(&shipped)?;
    let description = &mut Description::new(shipped.clone());
    let provider = Provider::start().await?;
    let mut bytes = ListBuilder::seeded(KeyKind::Text, next_seed()?)?;
    bytes.add(b"\xff", b"\x80")?;
    provider.publish("bytes", bytes.finish()?).await?;

    let agent = provider.agent(&[&["blocklist", "--copy", "bytes"], &PATIENT]).await?;
    assert_eq!(routes_of(&agent).await?, description.routes());
    assert_eq!(exchange(description, &agent, get("/openapi.json"), 200).await?, shipped);
    for request in [VALID, get("/readyz"), get("/livez"), get("/metrics")] {
        exchange(description, &agent, request, 200).await?;
    }
    let not_text = Request { series: "bytes", body: r#"{"keys": [{"base64": "/w=="}], "exactly": 2}"#, ..VALID };
    let listed = json!([{ "verdict": "listed", "matched": { "base64": "/w==" }, "value": { "base64": "gA==" } }]);
    assert_eq!(exchange(description, &agent, not_text, 200).await?["results"], listed);
    refuse_bad_requests(description, &agent).await?;

    let key = provider.key.public_key().to_string();
    let unready = Agent::start(&provider.cluster.endpoints(), &["absent", "--public-key", &key]).await?;
    let absent = Request { series: "absent", ..VALID };
    exchange(description, &unready, get("/readyz"), 503).await?;
    exchange(description, &unready, absent, 503).await?;
    exchange(description, &unready, Request { missing_bytes: 1, ..absent }, 408).await?;

    assert_eq!(description.unseen(), BTreeSet::new(), "these are described, but the agent never sent them");
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_and_slow_clients_cannot_take_every_connection() -> Result<()> {
    /// As many as may outlast a request.
    const LASTING: usize = 256;
    const LIVE: &str = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let provider = Provider::start().await?;
    let agent = provider.agent(&[&["blocklist"], &PATIENT]).await?;
    let mut pool = Vec::new();
    eventually("the lasting connections are taken", async || {
        while pool.len() < LASTING {
            let (mut stream, mut answer) = (open(agent.address(), LIVE).await?, [0; 1024]);
            let length = stream.read(&mut answer).await?;
            ensure!(!String::from_utf8_lossy(&answer[..length]).contains("close"), "only {} last", pool.len());
            pool.push(stream);
        }
        Ok(())
    })
    .await?;

    // Further callers are served and then disconnected, as are those that never finish their headers.
    ensure!(read_until_closed(open(agent.address(), LIVE).await?).await?.ends_with("ok\n"));
    let slow = try_join_all((0..300).map(|_| open(agent.address(), "POST /v1/lists/"))).await?;
    ensure!(agent.check("blocklist", &["phishing.example"]).await??.verdicts[0].is_listed());
    // The check had to wait for a place, so the first of them is gone.
    let first = slow.into_iter().next().context("there is one")?;
    assert_eq!(read_until_closed(first).await?, "");
    provider.cluster.passed();
    Ok(())
}
