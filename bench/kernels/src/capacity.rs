//! The cost of a round by size: time, memory and traffic.

use std::num::NonZeroUsize;

use anyhow::Result;
use silhouette_pir::Database;

use crate::{
    encoding::decode_seconds,
    machine,
    parts::CAPACITY,
    report::{Bound, Report, Row},
    rounds::{Size, encode_by},
    stopwatch::{FEW, fastest},
};

/// The sizes in the table.
pub const SIZES: [Size; 9] = [
    Size { log_pairs: 10, value_bytes: 8 },
    Size { log_pairs: 14, value_bytes: 8 },
    Size { log_pairs: 16, value_bytes: 8 },
    Size { log_pairs: 18, value_bytes: 8 },
    Size { log_pairs: 20, value_bytes: 8 },
    Size { log_pairs: 20, value_bytes: 64 },
    Size { log_pairs: 12, value_bytes: 1024 },
    Size { log_pairs: 14, value_bytes: 1024 },
    Size { log_pairs: 16, value_bytes: 1024 },
];

/// The target for encoding or decoding numbers, in seconds, by the binary logarithm of the pairs.
const TARGETS: [(u32, f64); 3] = [(10, 0.005), (16, 0.1), (20, 1.0)];

/// Measures how long a node takes to prepare each size, and a client to decode it.
pub fn measure(report: &mut Report) -> Result<()> {
    for size in SIZES {
        let target = TARGETS.into_iter().find(|(log_pairs, _)| size == Size { log_pairs: *log_pairs, value_bytes: 8 });
        for (work, seconds) in [("prepare", prepare_seconds(size)?), ("decode", decode_seconds(size)?)] {
            let row = Row::new(CAPACITY, format!("{work} {size}"), "s", seconds);
            report.add(match target {
                Some((_, most)) => row.target(Bound::AtMost(most)),
                None => row,
            })?;
        }
    }
    Ok(())
}

/// Seconds from pairs to a database that answers queries, on all cores: encoding, matrix and hint.
fn prepare_seconds(size: Size) -> Result<f64> {
    let (plan, pairs) = (size.plan()?, size.content());
    let threads = NonZeroUsize::new(machine::cores()).unwrap_or(NonZeroUsize::MIN);
    let prepare = || -> Result<_> {
        let encoding = encode_by(&plan, &pairs, threads)?;
        let database = Database::new(&plan, &encoding, threads)?;
        let hint = database.hint(threads).to_bytes();
        Ok((database, hint))
    };
    prepare()?;
    Ok(fastest(FEW, prepare))
}
