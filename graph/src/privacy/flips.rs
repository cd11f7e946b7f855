//! Randomised response: each bit is flipped with a known probability (Warner, Journal of the American Statistical
//! Association, 1965).

use super::{Epsilon, randomness::Randomness};

/// Binary places of the fixed-point numbers below.
const PLACES: u32 = 40;
const ONE: u128 = 1 << PLACES;

/// How often bits are flipped, so that one bit costs its vertex's list half of an epsilon.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Flips {
    /// The probability, as a binary fraction of 64 places.
    probability: u64,
}

impl Flips {
    /// A bit is at most exp(epsilon / 2) times as likely to be published right as wrong. So the probability of a flip is
    /// 1 / (1 + exp(epsilon / 2)), or a little more, since it is rounded up.
    pub(crate) fn new(epsilon: Epsilon) -> Self {
        let odds = exponential_of_half(epsilon);
        let probability = ((ONE << 64) / (ONE + odds) + 1).min(1 << 63);
        Self { probability: probability as u64 }
    }

    /// The probability, for estimates from what was published.
    pub(crate) fn probability(self) -> f64 {
        self.probability as f64 / 2.0_f64.powi(64)
    }

    /// 64 bits, each 1 with the probability.
    ///
    /// Each bit compares a random fraction with the probability, place by place from the first, for 64 fractions at a
    /// time. After about eight places, all of them are decided.
    pub(super) fn sample(self, randomness: &mut Randomness) -> Result<u64, getrandom::Error> {
        let (mut less, mut undecided) = (0, u64::MAX);
        for place in (0..u64::BITS).rev() {
            let random = randomness.bits()?;
            if (self.probability >> place) & 1 == 1 {
                less |= undecided & !random;
                undecided &= random;
            } else {
                undecided &= !random;
            }
            if undecided == 0 {
                break;
            }
        }
        Ok(less)
    }
}

/// exp(epsilon / 2) in fixed point, rounded down, and at most 2^46.
fn exponential_of_half(epsilon: Epsilon) -> u128 {
    /// Halvings of the exponent, after which the series converges fast.
    const HALVINGS: u32 = 6;
    let exponent = u128::from(epsilon.millionths()) * ONE / (2_000_000 << HALVINGS);
    let (mut sum, mut term) = (ONE, ONE);
    for n in 1..=12 {
        term = (term * exponent.min(ONE) / n) >> PLACES;
        sum += term;
    }
    for _ in 0..HALVINGS {
        let factor = sum.min(1 << 63);
        sum = (factor * factor) >> PLACES;
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flips(epsilon: &str) -> Flips {
        Flips::new(epsilon.parse().expect("an epsilon"))
    }

    #[test]
    fn the_probability_is_never_too_small() {
        for epsilon in ["0.000001", "0.01", "0.1", "0.5", "1", "2", "10", "20"] {
            let half = epsilon.parse::<f64>().expect("a number") / 2.0;
            let (least, found) = (1.0 / (1.0 + half.exp()), flips(epsilon).probability());
            assert!(found >= least * (1.0 - 1e-15) && found <= least * (1.0 + 1e-6), "{epsilon}: {found}, {least}");
        }
        // The probability never reaches 0, however large epsilon is.
        assert!(flips("1000000").probability() > 0.0);
    }

    /// Within seven standard deviations.
    #[test]
    fn bits_are_flipped_as_often_as_declared() {
        const WORDS: u32 = 20_000;
        let mut randomness = Randomness::default();
        for epsilon in ["0.1", "1", "5"] {
            let flips = flips(epsilon);
            let ones: u32 = (0..WORDS).map(|_| flips.sample(&mut randomness).expect("random bits").count_ones()).sum();
            let (bits, probability) = (f64::from(WORDS * 64), flips.probability());
            let deviation = (f64::from(ones) - bits * probability).abs();
            assert!(deviation <= 7.0 * (bits * probability).sqrt(), "{epsilon}: {ones} of {bits}");
        }
    }
}
