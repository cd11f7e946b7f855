//! Encoding and decoding, beside other oblivious key-value stores.

use std::num::NonZeroUsize;

use anyhow::{Result, ensure};
use silhouette_pir::okvs::Encoding;

use crate::{
    peers::paxos,
    report::{Bound, Report, Row},
    rounds::{Size, encode_by, key, value},
    stopwatch::{FEW, fastest, fastest_alone},
};

const PART: &str = "encoding";
const NUMEROUS: Size = Size { log_pairs: 20, value_bytes: 8 };
const LONG: Size = Size { log_pairs: 16, value_bytes: 1024 };

/// Measures a round of many short values and one of long values.
pub fn measure(report: &mut Report) -> Result<()> {
    numerous(report)?;
    long(report)
}

fn numerous(report: &mut Report) -> Result<()> {
    let [one, two] = encode_seconds(NUMEROUS)?;
    let name = format!("encode {NUMEROUS}, one thread");
    let row = Row::new(PART, name, "s", one).goal(Bound::AtMost(0.30));
    let paxos = paxos::Store::encode(NUMEROUS.pairs());
    report.add(row.beside("okvs 0.2", paxos.seconds))?;
    let speed_up = Row::new(PART, format!("encode {NUMEROUS}, two threads"), "s", two).beside("one thread", one);
    let reason = "both threads share the memory bandwidth";
    report.add(speed_up.ratio_goal(Bound::AtMost(1.0 / 1.8)).otherwise(reason))?;

    let (_, encoding) = NUMEROUS.encoding()?;
    let bytes = encoding.to_bytes();
    let keys: Vec<_> = (0..NUMEROUS.pairs()).map(key).collect();
    let decode = || anyhow::Ok(Encoding::from_bytes(&bytes)?.get_all(&keys));
    let right = |(number, found): (u64, Option<Vec<u8>>)| found == Some(value(number, NUMEROUS.value_bytes));
    ensure!((0..).zip(decode()?).all(right), "a key decodes to another value");
    let seconds = fastest_alone(FEW, decode);
    let name = format!("decode all keys of a downloaded {NUMEROUS}");
    let reason = "decoding is limited by the speed of the L3 cache";
    let row = Row::new(PART, name, "s", seconds).goal(Bound::AtMost(0.25)).otherwise(reason);
    report.add(row.beside("okvs 0.2", paxos.decode_seconds()))
}

fn long(report: &mut Report) -> Result<()> {
    let [one, two] = encode_seconds(LONG)?;
    for (threads, seconds, most) in [("one thread", one, 0.30), ("two threads", two, 0.16)] {
        let row = Row::new(PART, format!("encode {LONG}, {threads}"), "s", seconds).goal(Bound::AtMost(most));
        report.add(row)?;
    }
    Ok(())
}

/// Seconds on one and on two threads.
fn encode_seconds(size: Size) -> Result<[f64; 2]> {
    let (plan, pairs) = (size.plan()?, size.content());
    // Timed runs ignore errors, so a failure would look like a fast run.
    encode_by(&plan, &pairs, NonZeroUsize::MIN)?;
    let two = NonZeroUsize::MIN.saturating_add(1);
    Ok([
        fastest_alone(FEW, || encode_by(&plan, &pairs, NonZeroUsize::MIN)),
        fastest(FEW, || encode_by(&plan, &pairs, two)),
    ])
}
