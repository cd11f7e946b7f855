//! `PaXoS`, by the crate `okvs`: the only published oblivious key-value store in Rust. Its table has 2.4 rows per pair
//! where RB-OKVS has 1.1, and its decoding is not a linear combination of neighbouring rows.

use okvs::schemes::{Okvs as _, paxos::Paxos};

use crate::stopwatch::{FEW, fastest_alone};

/// The target failure probability, in bits.
const LAMBDA: usize = 40;

pub struct Store {
    table: Paxos<u64>,
    pairs: u64,
    pub seconds: f64,
}

impl Store {
    /// Encodes this many pairs of 8-byte keys and values.
    pub fn encode(pairs: u64) -> Self {
        let content: Vec<(u64, u64)> = (0..pairs).map(|number| (number, !number)).collect();
        let seconds = fastest_alone(FEW, || Paxos::<u64>::encode(&content, LAMBDA));
        Self { table: Paxos::encode(&content, LAMBDA), pairs, seconds }
    }

    /// Seconds for decoding all keys.
    pub fn decode_seconds(&self) -> f64 {
        fastest_alone(FEW, || (0..self.pairs).fold(0, |sum, number| sum ^ self.table.decode(&number)))
    }
}
