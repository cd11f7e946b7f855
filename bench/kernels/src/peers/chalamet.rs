//! `ChalametPIR`: keywords by binary fuse filters over `FrodoPIR`. About one query in a thousand gets no answer.

use std::collections::HashMap;

use anyhow::{Result, anyhow, ensure};
use chalametpir_client::Client;
use chalametpir_server::{SEED_BYTE_LEN, Server};

use crate::stopwatch::{FEW, fastest, timed};

/// Keys that each filter maps a key to.
const ARITY: u32 = 3;

/// Its cost for a number of pairs.
pub struct Figures {
    /// Seconds until queries can be answered, on all cores.
    pub setup: f64,
    /// Seconds of one answer, on all cores.
    pub answer: f64,
    /// Seconds of making one query.
    pub query: f64,
    /// Bytes that a client moves before its first query.
    pub first_bytes: usize,
    /// Bytes of a query and its answer.
    pub lookup_bytes: usize,
}

/// Serves pairs and looks some of them up.
pub fn measure(pairs: &[(Vec<u8>, Vec<u8>)]) -> Result<Figures> {
    let seed = [1; SEED_BYTE_LEN];
    let content: HashMap<&[u8], &[u8]> = pairs.iter().map(|(key, value)| (&key[..], &value[..])).collect();
    let (made, setup) = timed(|| Server::setup::<ARITY>(&seed, content));
    let (server, hint, filter) = made.map_err(|error| anyhow!("ChalametPIR: {error}"))?;
    let mut client = Client::setup(&seed, &hint, &filter).map_err(|error| anyhow!("ChalametPIR: {error}"))?;
    // A client refuses a second query for a key, and some queries fail by chance.
    let mut queries = pairs.iter().filter_map(|(key, value)| {
        let (query, seconds) = timed(|| client.query(key));
        Some((key, value, query.ok()?, seconds))
    });
    let taken: Vec<_> = queries.by_ref().take(FEW).collect();
    ensure!(taken.len() == FEW, "ChalametPIR makes no queries");
    let (key, value, query, _) = &taken[0];
    let answer = server.respond(query).map_err(|error| anyhow!("ChalametPIR: {error}"))?;
    let found = client.process_response(key, &answer).map_err(|error| anyhow!("ChalametPIR: {error}"))?;
    ensure!(found == **value, "ChalametPIR answers with another value");
    Ok(Figures {
        setup,
        answer: fastest(FEW, || server.respond(query)),
        query: taken.iter().map(|(.., seconds)| *seconds).fold(f64::INFINITY, f64::min),
        first_bytes: hint.len() + filter.len(),
        lookup_bytes: query.len() + answer.len(),
    })
}
