//! Samples the discrete Laplace distribution exactly, with integers only.
//!
//! The algorithms are those of Canonne, Kamath and Steinke (The Discrete Gaussian for Differential Privacy, `NeurIPS` 2020,
//! section 5). Each function gives the number of its algorithm there.

use super::randomness::Randomness;

/// Noise *z* has a probability proportional to exp(-|z| / scale), for a scale that is a fraction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DiscreteLaplace {
    numerator: u64,
    denominator: u64,
}

impl DiscreteLaplace {
    /// Noise of this scale. Neither number may be 0.
    pub(super) const fn new(numerator: u64, denominator: u64) -> Self {
        let divisor = greatest_common_divisor(numerator, denominator);
        Self { numerator: numerator / divisor, denominator: denominator / divisor }
    }

    /// Algorithm 2.
    pub(super) fn sample(self, randomness: &mut Randomness) -> Result<i128, getrandom::Error> {
        loop {
            let remainder = randomness.below(self.numerator)?;
            if !is_exponential(remainder, self.numerator, randomness)? {
                continue;
            }
            let mut whole: u128 = 0;
            while is_exponential(1, 1, randomness)? {
                whole += 1;
            }
            let magnitude = (u128::from(remainder) + u128::from(self.numerator) * whole) / u128::from(self.denominator);
            let is_negative = randomness.below(2)? == 1;
            if !(is_negative && magnitude == 0) {
                let magnitude = magnitude.cast_signed();
                return Ok(if is_negative { -magnitude } else { magnitude });
            }
        }
    }
}

/// True with probability exp(-numerator / denominator), for a fraction of at most 1 (algorithm 1).
fn is_exponential(numerator: u64, denominator: u64, randomness: &mut Randomness) -> Result<bool, getrandom::Error> {
    let mut k = 1;
    // Both together have the probability numerator / (denominator * k).
    while randomness.below(denominator)? < numerator && randomness.below(k)? == 0 {
        k += 1;
    }
    Ok(k % 2 == 1)
}

const fn greatest_common_divisor(mut one: u64, mut other: u64) -> u64 {
    while other > 0 {
        (one, other) = (other, one % other);
    }
    one
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLES: u32 = 200_000;

    /// Each frequency is within seven standard deviations of its probability, (1 - q) / (1 + q) q^|z| for q = exp(-1 /
    /// scale): a correct sampler fails less than once in 10^9 runs.
    #[test]
    fn frequencies_are_those_of_the_distribution() {
        for (numerator, denominator) in [(1, 2), (2, 1), (7, 3), (20_000_000, 1_000_000)] {
            let noise = DiscreteLaplace::new(numerator, denominator);
            let q = (-(denominator as f64) / numerator as f64).exp();
            let mut randomness = Randomness::default();
            let mut frequencies = std::collections::BTreeMap::<i128, u32>::new();
            for _ in 0..SAMPLES {
                *frequencies.entry(noise.sample(&mut randomness).expect("random bits")).or_default() += 1;
            }
            for z in -8_i32..=8 {
                let expected = (1.0 - q) / (1.0 + q) * q.powi(z.abs()) * f64::from(SAMPLES);
                let found = f64::from(frequencies.get(&i128::from(z)).copied().unwrap_or_default());
                let deviation = (found - expected).abs();
                assert!(
                    deviation <= 7.0 * expected.sqrt() + 5.0,
                    "{numerator}/{denominator}, {z}: {found}, {expected}"
                );
            }
        }
    }

    #[test]
    fn a_large_epsilon_leaves_values_unchanged() {
        let noise = DiscreteLaplace::new(2, 1_000);
        let mut randomness = Randomness::default();
        assert!((0..1_000).all(|_| noise.sample(&mut randomness) == Ok(0)));
    }
}
