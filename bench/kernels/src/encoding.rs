//! Encoding and decoding, on one thread. `make bench PARTS=release` notices if they become slower.

use std::num::NonZeroUsize;

use anyhow::{Result, ensure};
use silhouette_pir::okvs::Encoding;

use crate::{
    parts::{DETAILS, OKVS},
    peers::paxos,
    report::{Report, Row},
    rounds::{Size, encode_by, key, value},
    stopwatch::{FEW, fastest_alone},
    tuning::MILLION,
};

const LONG: Size = Size { log_pairs: 16, value_bytes: 1024 };

/// Measures a round of many short values and one of long values.
pub fn measure(report: &mut Report) -> Result<()> {
    numerous(report)?;
    long(report)
}

fn numerous(report: &mut Report) -> Result<()> {
    let row = Row::new(OKVS, "encode a million pairs", "s", encode_seconds(MILLION)?);
    let paxos = paxos::Store::encode(MILLION.pairs());
    report.add(row.beside("okvs 0.2", paxos.seconds))?;

    let row = Row::new(OKVS, "decode all their keys", "s", decode_seconds(MILLION)?);
    report.add(row.beside("okvs 0.2", paxos.decode_seconds()))
}

fn long(report: &mut Report) -> Result<()> {
    report.add(Row::new(DETAILS, format!("encode {LONG}"), "s", encode_seconds(LONG)?))
}

fn encode_seconds(size: Size) -> Result<f64> {
    let (plan, pairs) = (size.plan()?, size.content());
    // Timed runs ignore errors, so a failure would look like a fast run.
    encode_by(&plan, &pairs, NonZeroUsize::MIN)?;
    Ok(fastest_alone(FEW, || encode_by(&plan, &pairs, NonZeroUsize::MIN)))
}

/// Seconds from a downloaded encoding to the values of all its keys.
pub fn decode_seconds(size: Size) -> Result<f64> {
    let bytes = size.encoding()?.1.to_bytes();
    let keys: Vec<_> = (0..size.pairs()).map(key).collect();
    let decode = || anyhow::Ok(Encoding::from_bytes(&bytes)?.get_all(&keys));
    let right = |(number, found): (u64, Option<Vec<u8>>)| found == Some(value(number, size.value_bytes));
    ensure!((0..).zip(decode()?).all(right), "a key decodes to another value");
    Ok(fastest_alone(FEW, decode))
}
