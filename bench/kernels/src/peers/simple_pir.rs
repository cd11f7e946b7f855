//! `SimplePIR`, by the crate `simplepir`: rows by index, no keywords, a public matrix without structure.

use simplepir::{CompressedDatabase, Database, Vector, answer, query, setup};

use crate::stopwatch::{MANY, fastest_alone};

/// Bits of a record, as its documentation recommends.
const RECORD_BITS: u8 = 17;
/// Length of a secret, as its documentation recommends.
const SECRET_DIMENSION: usize = 2048;

/// Bytes of the records of a square database.
const fn record_bytes(side: usize) -> f64 {
    (side * side) as f64 * RECORD_BITS as f64 / 8.0
}

/// The side of a database with this many bytes of records.
fn side(bytes: f64) -> usize {
    (bytes * 8.0 / f64::from(RECORD_BITS)).sqrt() as usize
}

/// Hint throughput, in bytes of records per second.
pub fn hint_rate(bytes: f64) -> f64 {
    let side = side(bytes);
    let database = Database::new_random(side, RECORD_BITS);
    record_bytes(side) / fastest_alone(1, || setup(&database, SECRET_DIMENSION))
}

/// Bytes of records per second that one query reads.
pub fn scan_rate(bytes: f64) -> f64 {
    let side = side(bytes);
    let (database, query) = compressed(side);
    record_bytes(side) / fastest_alone(MANY, || answer(&database, &query))
}

fn compressed(side: usize) -> (CompressedDatabase, Vector) {
    let database = Database::new_random(side, RECORD_BITS);
    let (_, query) = query(0, side, SECRET_DIMENSION, 1, 1 << RECORD_BITS);
    (database.compress().expect("records of 17 bits can be packed"), query)
}
