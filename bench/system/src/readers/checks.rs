//! Checks of random keys whose true verdicts are known.

use std::ops::Range;

use anyhow::{Result, bail, ensure};
use silhouette_client::{CheckedKeys, Series, lists::Verdict};

use crate::signed_list::{hash, random_number};

/// The numbers whose hashes are in the list that most measurements share.
pub(super) const LISTED: Range<u64> = 0..1_000_000;

/// Checks this many random hashes in one call. A wrong verdict is an error. So is one that is marked as possibly old, since
/// some server always answers in these measurements.
pub(super) async fn check(reader: &Series, listed: &Range<u64>, keys: usize) -> Result<CheckedKeys> {
    let numbers: Vec<_> = (0..keys).map(|_| random_number(listed)).collect();
    let checked = reader.check(numbers.iter().copied().map(hash)).await?;
    ensure!(!checked.edition.possibly_old, "the list is marked as possibly old");
    ensure!(checked.verdicts.len() == keys, "verdicts are missing");
    for (number, verdict) in numbers.iter().zip(&checked.verdicts) {
        match (verdict, listed.contains(number)) {
            (Verdict::Listed(_), true) | (Verdict::Unlisted, false) => {}
            _ => bail!("the hash of {number} got the wrong verdict {verdict:?}"),
        }
    }
    Ok(checked)
}
