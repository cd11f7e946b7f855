//! Lets a server try its matrix and hint before it offers them. A wrong hint causes no error: keys merely read as absent.

use silhouette_okvs::Encoding;

use super::{Client, ClientError};
use crate::{band::round, database::Database, lwe::DIGIT_BITS};

impl Client {
    /// Whether a query to `database` decrypts, in every column of every shard, to the sum of the rows that it selects in `encoding`.
    ///
    /// # Errors
    /// [`ClientError::Randomness`] if the operating system does not provide randomness.
    pub fn reads_every_column(&self, database: &Database, encoding: &Encoding) -> Result<bool, ClientError> {
        let (query, pending) = self.encryptor.query(b"trial")?;
        let (shape, probe) = (encoding.parameters().shape(), &pending.probe);
        let row_bytes = shape.row_bytes() as usize;
        let mut expected = vec![0_u8; shape.shards() as usize * row_bytes];
        for (shard, sum) in (0..).zip(expected.chunks_exact_mut(row_bytes)) {
            let band = encoding.shard(shard).chunks_exact(row_bytes).skip(probe.start() as usize);
            let bits = probe.coefficients().iter().flat_map(|word| (0..u64::BITS).map(move |bit| word >> bit & 1));
            for (row, _) in band.zip(bits).filter(|(_, bit)| *bit == 1) {
                sum.iter_mut().zip(row).for_each(|(total, cell)| *total = total.wrapping_add(*cell));
            }
        }
        let answer = database.answer(&query).ok();
        let phases = answer.and_then(|answer| self.decryptor.phases(&pending.secret, &answer).ok());
        Ok(phases.is_some_and(|phases| phases.iter().map(|phase| round(*phase, DIGIT_BITS) as u8).eq(expected)))
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroUsize;

    use super::*;
    use crate::{
        Hint, LweParameters, Sigma,
        client::tests::{client, plan},
    };

    #[test]
    fn a_trial_notices_a_wrong_hint_in_any_shard() {
        let plan = plan(2_048, 2, 8, LweParameters::planned(Sigma::ThirtyTwo));
        let (sound, encoding, database) = client(&plan);
        assert_eq!(sound.reads_every_column(&database, &encoding), Ok(true));
        let hint = database.hint(NonZeroUsize::MIN).to_bytes();
        // Each overwritten column decrypts to the right byte by chance in one of 256 queries.
        let overwritten_bytes = hint.len() / 4;
        for start in [0, hint.len() - overwritten_bytes] {
            let mut wrong = hint.clone();
            wrong[start..][..overwritten_bytes].fill(0);
            let wrong = Hint::from_bytes(&plan, &wrong).expect("it has the right length");
            let misled = Client::new(plan, *encoding.parameters(), wrong).expect("a client");
            assert_eq!(misled.reads_every_column(&database, &encoding), Ok(false));
        }
    }
}
