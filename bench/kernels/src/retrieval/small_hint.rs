//! A single lookup with a small hint, beside the same round with a full hint.

use std::num::NonZeroUsize;

use anyhow::Result;
use silhouette_pir::{Database, HintSize, Plan, okvs::ValueLayout};

use crate::{
    local_round::LocalRound,
    parts::DETAILS,
    report::{Bound, Report, Row},
    rounds::{Size, encode_by, key},
    stopwatch::{FEW, fastest_alone, in_turns},
    tuning::{MILLION, call_kilobytes},
};

const WIDE: Size = Size { log_pairs: 20, value_bytes: 256 };

const FULL: &str = "full hint";

/// Measures all of it.
pub fn measure(report: &mut Report) -> Result<()> {
    bytes(report)?;
    encoding(report)?;
    for (size, most) in [(MILLION, 3.2), (WIDE, 1.8)] {
        lookup(report, size, most)?;
    }
    Ok(())
}

/// Returns the plans for a single lookup, the one with the small hint first.
fn plans(capacity: u64, bytes: u32) -> Result<[Plan; 2]> {
    let plan = |hint_size| Plan::with_hint_size(capacity, ValueLayout::Fixed { bytes }, 1, hint_size);
    Ok([plan(HintSize::Small)?, plan(HintSize::Full)?])
}

fn further_kilobytes(plan: &Plan) -> f64 {
    call_kilobytes(plan, 1)
}

fn first_kilobytes(plan: &Plan) -> f64 {
    further_kilobytes(plan) + plan.hint_bytes() as f64 / 1e3
}

/// A client's traffic, which depends on the plan and not on the machine.
fn bytes(report: &mut Report) -> Result<()> {
    let (numerous, wide) = (plans(MILLION.pairs(), MILLION.value_bytes)?, plans(WIDE.pairs(), WIDE.value_bytes)?);
    for (lookup, [small, full], most) in [
        (format!("first lookup in {MILLION}"), numerous.each_ref().map(first_kilobytes), 70.0),
        (format!("further lookup in {MILLION}"), numerous.each_ref().map(further_kilobytes), 55.0),
        (format!("first lookup in {WIDE}"), wide.each_ref().map(first_kilobytes), 200.0),
    ] {
        let row = Row::new(DETAILS, format!("bytes of a {lookup}"), "KB", small);
        report.add(row.beside(FULL, full).guard(Bound::AtMost(most)))?;
    }
    Ok(())
}

fn encoding(report: &mut Report) -> Result<()> {
    let (plans, pairs) = (plans(MILLION.pairs(), MILLION.value_bytes)?, MILLION.content());
    let prepare = |plan: &Plan| -> Result<_> {
        let database = Database::new(plan, &encode_by(plan, &pairs, NonZeroUsize::MIN)?, NonZeroUsize::MIN)?;
        Ok((database.hint(NonZeroUsize::MIN).to_bytes(), database))
    };
    // Timed runs ignore errors, so a failure would look like a fast run.
    for plan in &plans {
        prepare(plan)?;
    }
    let [small, full] = in_turns(FEW, &plans, |plan| Ok(fastest_alone(1, || prepare(plan))))?;
    let row = Row::new(DETAILS, format!("prepare {MILLION} for queries, one thread"), "s", small);
    report.add(row.beside(FULL, full).ratio_target(Bound::AtMost(1.4)))
}

/// The node's time for a lookup, which may be `most` times as long as with a full hint.
fn lookup(report: &mut Report, size: Size, most: f64) -> Result<()> {
    let [small, full] = plans(size.pairs(), size.value_bytes)?.map(|plan| {
        let round = LocalRound::with_plan(size, &plan)?;
        let (query, _) = round.client.query(&key(7))?;
        anyhow::Ok((round, query))
    });
    // Several answers in a row, so that a matrix that fits into the cache is read from there.
    let [small, full] =
        in_turns(FEW, &[small?, full?], |(round, query)| Ok(fastest_alone(FEW, || round.database.answer(query))))?;
    let row = Row::new(DETAILS, format!("answer a query in {size}"), "ms", small * 1e3);
    report.add(row.beside(FULL, full * 1e3).ratio_target(Bound::AtMost(most)))
}
