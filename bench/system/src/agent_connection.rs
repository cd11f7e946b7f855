//! Checks keys at an agent as a back end does, without connecting for each.

use std::{net::SocketAddr, ops::Range};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_harness::agent::Agent;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
};

use crate::signed_list::{SERIES, key, random_number};

/// One HTTP connection to the agent, which stays open.
pub(crate) struct AgentConnection {
    address: SocketAddr,
    stream: BufReader<TcpStream>,
}

impl AgentConnection {
    pub(crate) async fn to(agent: &Agent) -> Result<Self> {
        let address = agent.address();
        Ok(Self { address, stream: BufReader::new(TcpStream::connect(address).await?) })
    }

    /// Checks the hash of a number that is among the listed ones half of the time, and fails unless the verdict is right and current.
    pub(crate) async fn check_random_key(&mut self, listed: &Range<u64>) -> Result<()> {
        let number = random_number(listed);
        let expected = if listed.contains(&number) { "listed" } else { "unlisted" };
        let answer = self.check(&key(number)).await?;
        let is_right = answer["results"][0]["verdict"] == expected && answer["possiblyOld"] == false;
        ensure!(is_right, "the hash of {number} got the answer {answer}");
        Ok(())
    }

    /// Returns the agent's answer, which may be an error.
    async fn check(&mut self, key: &str) -> Result<Value> {
        let body = json!({ "keys": [key] }).to_string();
        let request = format!(
            "POST /v1/lists/{SERIES}/check HTTP/1.1\r\nHost: {}\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            self.address,
            body.len()
        );
        self.stream.write_all(request.as_bytes()).await?;
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            ensure!(self.stream.read_line(&mut head).await? > 0, "the agent has closed the connection");
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut answer = vec![0; length.context("the agent's answer has no length")?.parse()?];
        self.stream.read_exact(&mut answer).await?;
        Ok(serde_json::from_slice(&answer)?)
    }
}
