//! Hides the number of keys among dummy lookups.

use crate::Description;

/// Length of the random key of a dummy lookup.
const DUMMY_KEY_BYTES: usize = 16;

impl Description {
    /// How many lookups to make for this many keys: the next multiple of the round's expected lookups.
    pub const fn padded_lookups(&self, keys: u64) -> u64 {
        silhouette_pir::padded_lookups(keys, self.expected_lookups)
    }
}

/// Appends random keys until there are `lookups` keys. Query and decrypt all of them alike, and drop the dummies' values.
///
/// # Errors
/// If the system provides no randomness.
pub fn pad_keys(mut keys: Vec<Vec<u8>>, lookups: u64) -> Result<Vec<Vec<u8>>, getrandom::Error> {
    for _ in keys.len() as u64..lookups {
        let mut dummy = vec![0; DUMMY_KEY_BYTES];
        getrandom::fill(&mut dummy)?;
        keys.push(dummy);
    }
    Ok(keys)
}
