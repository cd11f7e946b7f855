//! Whether the agent avoids a server that spoils its answers.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_harness::Agent;
use silhouette_report::{
    parts::AGENT,
    report::{Bound, Report, Row},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    select,
    task::JoinSet,
};

use super::checks::LISTED;
use crate::{
    public_list::PublicList,
    signed_list::{SERIES, key, random_number},
};

const CHECKS: u32 = 300;

/// The agent reads at three URLs in plaintext, so that a relay in front of one of them can change its answers.
pub(super) async fn measure(report: &mut Report, list: &PublicList) -> Result<()> {
    let mirrors = try_join_all(["spoilt", "sound", "also-sound"].map(|name| list.start_web_mirror(name))).await?;
    let listener = TcpListener::bind((mirrors[0].1.ip(), 0)).await?;
    let urls = [listener.local_addr()?, mirrors[1].1, mirrors[2].1].map(|address| format!("http://{address}/"));
    let (mut relay, spoilt) = (JoinSet::new(), mirrors[0].1);
    relay.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((client, _)) = listener.accept().await {
            connections.spawn(spoil_answers(client, spoilt));
        }
    });

    let agent = Agent::start(&urls, &[SERIES, "--public-key", &list.publisher.public_key().to_string()]).await?;
    agent.ready().await?;
    agent.logs(&["answers are invalid", &urls[0]]).await?;
    let mut failures = 0;
    for _ in 0..CHECKS {
        let number = random_number(&LISTED);
        match agent.check(SERIES, &[key(number)]).await? {
            Ok(checked) => ensure!(checked.verdicts[0].is_listed() == LISTED.contains(&number), "a verdict is wrong"),
            Err(_) => failures += 1,
        }
    }
    let row =
        Row::new(AGENT, "checks that fail while one of three servers spoils its answers", "", f64::from(failures));
    report.add(row.noting(&format!("of {CHECKS}")).guard(Bound::AtMost(0.0)))
}

/// Relays HTTP/1.1, and inverts some bytes in the middle of each response to a query.
async fn spoil_answers(mut client: TcpStream, server: SocketAddr) -> Result<()> {
    /// Beyond the headers, and within an answer of 4 KB.
    const OFFSET: usize = 2_000;
    let mut server = TcpStream::connect(server).await?;
    let (mut request, mut response, mut is_query) = (Vec::with_capacity(1 << 16), Vec::with_capacity(1 << 16), false);
    loop {
        let bytes = select! {
            bytes = client.read_buf(&mut request) => bytes?,
            bytes = server.read_buf(&mut response) => bytes?,
        };
        if bytes == 0 {
            return Ok(());
        }
        if let Some(method) = request.strip_prefix(b"POST /silhouette.v1.Retrieval/") {
            is_query = method.starts_with(b"Query");
        }
        if is_query {
            response.iter_mut().skip(OFFSET).take(16).for_each(|byte| *byte ^= 0xff);
        }
        server.write_all(&request).await?;
        client.write_all(&response).await?;
        request.clear();
        response.clear();
    }
}
