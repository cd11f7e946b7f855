//! `ChalametPIR`: keywords by binary fuse filters over `FrodoPIR`. About one query in a thousand gets no answer.

use std::collections::HashMap;

use anyhow::{Context as _, Result, anyhow, ensure};
use chalametpir_client::Client;
use chalametpir_server::{SEED_BYTE_LEN, Server};

use crate::stopwatch::{FEW, fastest};

/// Keys that each filter maps a key to.
const ARITY: u32 = 3;

/// Its cost for a number of pairs.
pub struct Figures {
    /// Seconds of one answer, on all cores.
    pub answer: f64,
    /// Bytes that a client moves before its first query.
    pub first_bytes: usize,
    /// Bytes of a query and its answer.
    pub lookup_bytes: usize,
}

/// Serves pairs and looks some of them up.
pub fn measure(pairs: &[(Vec<u8>, Vec<u8>)]) -> Result<Figures> {
    eprintln!("setting up ChalametPIR, which can take a quarter of an hour on two cores");
    let seed = [1; SEED_BYTE_LEN];
    let content: HashMap<&[u8], &[u8]> = pairs.iter().map(|(key, value)| (&key[..], &value[..])).collect();
    let (server, hint, filter) =
        Server::setup::<ARITY>(&seed, content).map_err(|error| anyhow!("ChalametPIR: {error}"))?;
    let mut client = Client::setup(&seed, &hint, &filter).map_err(|error| anyhow!("ChalametPIR: {error}"))?;
    // Some queries fail by chance.
    let made = pairs.iter().find_map(|(key, value)| Some((key, value, client.query(key).ok()?)));
    let (key, value, query) = &made.context("ChalametPIR makes no queries")?;
    let answer = server.respond(query).map_err(|error| anyhow!("ChalametPIR: {error}"))?;
    let found = client.process_response(key, &answer).map_err(|error| anyhow!("ChalametPIR: {error}"))?;
    ensure!(found == **value, "ChalametPIR answers with another value");
    Ok(Figures {
        answer: fastest(FEW, || server.respond(query)),
        first_bytes: hint.len() + filter.len(),
        lookup_bytes: query.len() + answer.len(),
    })
}
