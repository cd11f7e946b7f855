//! A round and its client in one process, so that each step of a lookup can be measured alone.

use std::num::NonZeroUsize;

use anyhow::{Result, ensure};
use silhouette_pir::{Client, Database, Hint, Plan};

use crate::{
    machine,
    rounds::{Size, encode_by, key, value},
};

/// A round as a node holds it, and a client of it.
pub struct LocalRound {
    /// The database that a node answers from.
    pub database: Database,
    /// Knows plan, parameters and hint.
    pub client: Client,
}

impl LocalRound {
    /// Encodes a round of this size, and checks that lookups return the right values.
    pub fn new(size: Size) -> Result<Self> {
        Self::with_plan(size, &size.plan()?)
    }

    /// The same with another plan.
    pub fn with_plan(size: Size, plan: &Plan) -> Result<Self> {
        let threads = NonZeroUsize::new(machine::cores()).unwrap_or(NonZeroUsize::MIN);
        let encoding = encode_by(plan, &size.content(), threads)?;
        let database = Database::new(plan, &encoding, threads)?;
        let hint = Hint::from_bytes(plan, &database.hint(threads).to_bytes())?;
        let client = Client::new(*plan, *encoding.parameters(), hint)?;
        let round = Self { database, client };
        round.check(size)?;
        Ok(round)
    }

    fn check(&self, size: Size) -> Result<()> {
        for number in [0, size.pairs() - 1] {
            let (query, pending) = self.client.query(&key(number))?;
            let found = pending.open(&self.database.answer(&query)?)?;
            ensure!(found == Some(value(number, size.value_bytes)), "a lookup in {size} is wrong");
        }
        Ok(())
    }

    /// Bytes that an answer reads.
    pub fn matrix_bytes(&self) -> f64 {
        self.database.plan().matrix_bytes() as f64
    }
}
