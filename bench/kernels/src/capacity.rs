//! The cost of a round by size: time, memory and traffic.

use std::num::NonZeroUsize;

use anyhow::Result;
use silhouette_pir::Database;

use crate::{
    machine,
    parts::CAPACITY,
    report::{Report, Row},
    rounds::{Size, encode_by},
    stopwatch::{FEW, fastest},
};

/// The sizes in the table.
pub const SIZES: [Size; 8] = [
    Size { log_pairs: 10, value_bytes: 8 },
    Size { log_pairs: 14, value_bytes: 8 },
    Size { log_pairs: 16, value_bytes: 8 },
    Size { log_pairs: 18, value_bytes: 8 },
    Size { log_pairs: 20, value_bytes: 8 },
    Size { log_pairs: 12, value_bytes: 1024 },
    Size { log_pairs: 14, value_bytes: 1024 },
    Size { log_pairs: 16, value_bytes: 1024 },
];

/// The name of a size's row.
pub fn name(size: Size) -> String {
    format!("prepare {size}")
}

/// Measures how long a node with all of this machine's cores prepares each: encoding, matrix and hint.
pub fn measure(report: &mut Report) -> Result<()> {
    for size in SIZES {
        report.add(Row::new(CAPACITY, name(size), "s", prepare_seconds(size)?))?;
    }
    Ok(())
}

/// Seconds from pairs to a database that answers queries, on all cores.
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
