//! Reading a node's probes and metrics over HTTP.

use std::{net::SocketAddr, time::Duration};

use anyhow::{Context as _, Result, ensure};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

/// A probe that takes longer than this has failed.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// An HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// HTTP status, such as 200.
    pub status: u16,
    pub body: String,
}

impl Response {
    /// Whether the probe passes.
    pub fn is_ok(&self) -> bool {
        self.status == 200
    }

    /// On a page of metrics, the sum over all series with each of these labels, such as `port="http"`; 0 if there is none.
    pub fn metric(&self, name: &str, labels: &[&str]) -> Result<f64> {
        ensure!(self.is_ok(), "metrics are answered with {}", self.status);
        let series = self.body.lines().filter_map(|line| {
            let (found, value) = line.strip_prefix(name)?.rsplit_once(' ')?;
            // Otherwise it belongs to a metric with a longer name.
            let found = if found.is_empty() { found } else { found.strip_prefix('{')?.strip_suffix('}')? };
            labels.iter().all(|label| found.split(',').any(|found| found == *label)).then_some(value)
        });
        series.map(|value| value.parse::<f64>().with_context(|| format!("{name} is {value}"))).sum()
    }
}

/// `GET path` on a new connection, as a kubelet does it.
pub async fn get(address: SocketAddr, path: &str) -> Result<Response> {
    let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    tokio::time::timeout(PROBE_TIMEOUT, exchange(address, &request))
        .await
        .with_context(|| format!("http://{address}{path} did not answer"))?
        .with_context(|| format!("cannot read http://{address}{path}"))
}

/// Sends a request on a new connection, and reads until the server closes it.
pub async fn exchange(address: SocketAddr, request: &str) -> Result<Response> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await?;
    let response = String::from_utf8_lossy(&response);
    let (head, body) = response.split_once("\r\n\r\n").context("the answer has no header")?;
    let mut status_line = head.split(' ');
    ensure!(status_line.next() == Some("HTTP/1.1"), "the answer is not HTTP/1.1: {head}");
    let status = status_line.next().context("the answer has no status")?.parse()?;
    Ok(Response { status, body: body.to_owned() })
}
