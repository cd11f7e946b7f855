//! A visitor's connection, on which a test decides when each byte of a request is sent.

use std::net::{IpAddr, SocketAddr};

use anyhow::{Context as _, Result, ensure};
use prost::Message;
use silhouette_client::Shape;
use silhouette_harness::waiting::TIME_LIMIT;
use silhouette_proto::v1::{GetShapeRequest, QueryRequest, get_shape_request::Round};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpSocket, TcpStream},
    time::timeout,
};

pub(super) const GET_SHAPE: &str = "POST /silhouette.v1.Retrieval/GetShape";
pub(super) const QUERY: &str = "POST /silhouette.v1.Retrieval/Query";
/// What the response to a call contains unless that is refused.
pub(super) const ANSWERED: &str = "grpc-status:0";

pub(super) struct Visitor(BufReader<TcpStream>);

impl Visitor {
    pub(super) async fn connect(server: SocketAddr) -> Result<Self> {
        Ok(Self(BufReader::new(TcpStream::connect(server).await?)))
    }

    /// Connects from another loopback address.
    pub(super) async fn connect_from(host: IpAddr, server: SocketAddr) -> Result<Self> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((host, 0).into())?;
        Ok(Self(BufReader::new(socket.connect(server).await?)))
    }

    /// Sends the head of a request with further header lines, each of which ends with CRLF.
    pub(super) async fn begin(&mut self, call: &str, headers: &str, body_bytes: usize) -> Result<()> {
        let head = format!(
            "{call} HTTP/1.1\r\nHost: node\r\n{headers}Content-Type: application/grpc-web+proto\r\n\
             Content-Length: {body_bytes}\r\n\r\n"
        );
        self.send(head.as_bytes()).await
    }

    pub(super) async fn send(&mut self, bytes: &[u8]) -> Result<()> {
        timeout(TIME_LIMIT, self.0.write_all(bytes)).await?.context("the server has cut the upload off")
    }

    /// Sends a request without its last byte.
    pub(super) async fn stall(&mut self, call: &str, body: &[u8]) -> Result<()> {
        self.begin(call, "", body.len()).await?;
        self.send(&body[..body.len() - 1]).await
    }

    /// Sends that byte, and returns the response.
    pub(super) async fn finish(&mut self, body: &[u8]) -> Result<String> {
        self.send(&body[body.len() - 1..]).await?;
        self.response().await
    }

    pub(super) async fn call(&mut self, call: &str, body: &[u8]) -> Result<String> {
        self.call_with(call, "", body).await
    }

    pub(super) async fn call_with(&mut self, call: &str, headers: &str, body: &[u8]) -> Result<String> {
        self.begin(call, headers, body.len()).await?;
        self.send(body).await?;
        self.response().await
    }

    /// The next response, with its head, as text.
    pub(super) async fn response(&mut self) -> Result<String> {
        let read = async {
            let mut response = Vec::new();
            self.read_through(b"\r\n\r\n", &mut response).await?;
            let head = String::from_utf8_lossy(&response).into_owned();
            match head.lines().find_map(|line| line.strip_prefix("content-length: ")) {
                Some(length) => _ = (&mut self.0).take(length.parse()?).read_to_end(&mut response).await?,
                None => self.read_through(b"\n0\r\n\r\n", &mut response).await?,
            }
            Ok(String::from_utf8_lossy(&response).into_owned())
        };
        timeout(TIME_LIMIT, read).await.context("there is no response")?
    }

    /// The head of the next response.
    pub(super) async fn head(&mut self) -> Result<String> {
        let mut head = Vec::new();
        timeout(TIME_LIMIT, self.read_through(b"\r\n\r\n", &mut head)).await.context("there is no response")??;
        Ok(String::from_utf8(head)?)
    }

    /// The body that follows a head, without its division into chunks.
    pub(super) async fn chunks(&mut self) -> Result<Vec<u8>> {
        let read = async {
            let mut body = Vec::new();
            loop {
                let mut line = Vec::new();
                self.read_through(b"\r\n", &mut line).await?;
                let length = usize::from_str_radix(String::from_utf8(line)?.trim(), 16)?;
                let mut chunk = vec![0; length + "\r\n".len()];
                self.0.read_exact(&mut chunk).await?;
                body.extend(&chunk[..length]);
                if length == 0 {
                    return Ok(body);
                }
            }
        };
        timeout(TIME_LIMIT, read).await.context("the response does not end")?
    }

    /// The messages with which a call is answered. If it is refused, the error is the head of the response.
    pub(super) async fn messages<M: Message + Default>(
        &mut self,
        call: &str,
        headers: &str,
        body: &[u8],
    ) -> Result<Vec<M>> {
        self.begin(call, headers, body.len()).await?;
        self.send(body).await?;
        let head = self.head().await?;
        ensure!(head.starts_with("HTTP/1.1 200") && !head.contains("grpc-status:"), "{head}");
        let (body, mut messages) = (self.chunks().await?, Vec::new());
        let mut rest = &body[..];
        // The frame with the trailers begins with another byte.
        while let Some(([0, length @ ..], after)) = rest.split_first_chunk::<5>() {
            let (message, after) = after.split_at(u32::from_be_bytes(*length) as usize);
            messages.push(M::decode(message)?);
            rest = after;
        }
        let trailers = String::from_utf8_lossy(rest);
        ensure!(trailers.contains(ANSWERED), "{trailers}");
        Ok(messages)
    }

    async fn read_through(&mut self, end: &[u8], bytes: &mut Vec<u8>) -> Result<()> {
        while !bytes.ends_with(end) {
            ensure!(self.0.read_until(b'\n', bytes).await? > 0, "the server has closed the connection");
        }
        Ok(())
    }

    /// Waits until the server closes the connection.
    pub(super) async fn closed(mut self) -> Result<()> {
        timeout(TIME_LIMIT, self.0.read_to_end(&mut Vec::new())).await.context("the connection stays open")??;
        Ok(())
    }
}

pub(super) fn framed(message: &impl Message) -> Vec<u8> {
    [&[0][..], &(message.encoded_len() as u32).to_be_bytes(), &message.encode_to_vec()].concat()
}

/// The body of a request for the shape of the series `blocklist`.
pub(super) fn shape_request() -> Vec<u8> {
    framed(&GetShapeRequest { round: Some(Round::Series("blocklist".to_owned())), ..Default::default() })
}

/// The body of a valid request with this many queries.
pub(super) fn query_request(shape: &Shape, queries: usize) -> Vec<u8> {
    let query = vec![0; shape.query_bytes() as usize];
    framed(&QueryRequest {
        round_uid: shape.uid().to_string(),
        encoding_digest: shape.encoding_digest().as_bytes().to_vec().into(),
        further_queries: vec![query.clone().into(); queries - 1],
        further_parts: Vec::new(),
        query: query.into(),
    })
}

/// The body of a request with a query of this length, about no round.
pub(super) fn long_request(bytes: usize) -> Vec<u8> {
    framed(&QueryRequest { query: vec![1; bytes].into(), ..Default::default() })
}
