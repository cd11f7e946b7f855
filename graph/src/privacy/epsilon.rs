//! Defines epsilon as an exact number.

use std::{fmt, iter::Sum, str::FromStr};

use serde::{Deserialize, Serialize};

/// Decimal places that an epsilon can have.
const PLACES: usize = 6;
const MILLION: u64 = 1_000_000;

/// What an edge costs over both of its ends, or may cost: a decimal number with up to six places.
///
/// ```
/// use silhouette_graph::Epsilon;
///
/// let budget: Epsilon = "1".parse()?;
/// let spent: Epsilon = "0.25".parse()?;
/// assert_eq!(budget.checked_sub(spent), Some("0.75".parse()?));
/// # Ok::<(), silhouette_graph::EpsilonError>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Epsilon {
    millionths: u64,
}

/// Why a text is not an epsilon.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EpsilonError {
    /// It is not a decimal number.
    #[error("\"{}\" is not a positive decimal number such as 0.5", .0.escape_debug())]
    NotDecimal(String),
    /// It has too many places.
    #[error("epsilon {0} has more than 6 decimal places")]
    TooPrecise(String),
    /// It is zero or too large.
    #[error("epsilon {0} is not between 0.000001 and 1000000")]
    OutOfRange(String),
}

impl Epsilon {
    /// Nothing: what a new ledger has spent.
    pub const ZERO: Self = Self { millionths: 0 };

    /// The number of millionths.
    pub const fn millionths(self) -> u64 {
        self.millionths
    }

    /// The nearest number, for a plot or a mean.
    pub fn to_f64(self) -> f64 {
        self.millionths as f64 / MILLION as f64
    }

    /// `percent` hundredths of it, rounded down.
    #[must_use]
    pub const fn percent(self, percent: u64) -> Self {
        Self { millionths: (self.millionths as u128 * percent as u128 / 100) as u64 }
    }

    /// One of several equal parts, rounded down. `parts` must not be 0.
    #[must_use]
    pub const fn divided_by(self, parts: u32) -> Self {
        Self { millionths: self.millionths / parts as u64 }
    }

    /// The difference; `None` if `other` is greater.
    pub const fn checked_sub(self, other: Self) -> Option<Self> {
        match self.millionths.checked_sub(other.millionths) {
            Some(millionths) => Some(Self { millionths }),
            None => None,
        }
    }
}

impl Sum for Epsilon {
    fn sum<I: Iterator<Item = Self>>(epsilons: I) -> Self {
        let add = |sum: u64, epsilon: Self| sum.saturating_add(epsilon.millionths);
        Self { millionths: epsilons.fold(0, add) }
    }
}

impl fmt::Display for Epsilon {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (whole, places) = (self.millionths / MILLION, self.millionths % MILLION);
        let text = format!("{whole}.{places:0PLACES$}");
        f.pad(text.trim_end_matches('0').trim_end_matches('.'))
    }
}

impl FromStr for Epsilon {
    type Err = EpsilonError;

    fn from_str(text: &str) -> Result<Self, EpsilonError> {
        /// Greater ones are mistakes, and would overflow sums.
        const MAX: u64 = MILLION * MILLION;
        let text = text.trim();
        let (whole, places) = text.split_once('.').unwrap_or((text, ""));
        let digits = [whole, places].concat();
        if digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
            return Err(EpsilonError::NotDecimal(text.to_owned()));
        }
        let places = places.trim_end_matches('0');
        if places.len() > PLACES {
            return Err(EpsilonError::TooPrecise(text.to_owned()));
        }
        let millionths = format!("{whole}{places:0<PLACES$}").parse().ok();
        let millionths = millionths.filter(|millionths| (1..=MAX).contains(millionths));
        millionths.map(|millionths| Self { millionths }).ok_or_else(|| EpsilonError::OutOfRange(text.to_owned()))
    }
}

impl From<Epsilon> for String {
    fn from(epsilon: Epsilon) -> Self {
        epsilon.to_string()
    }
}

impl TryFrom<String> for Epsilon {
    type Error = EpsilonError;

    fn try_from(text: String) -> Result<Self, EpsilonError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_are_exact() {
        for (text, millionths) in
            [("1", 1_000_000), ("0.1", 100_000), (" .5 ", 500_000), ("2.", 2_000_000), ("0.3333330", 333_333)]
        {
            assert_eq!(text.parse::<Epsilon>().expect(text).millionths(), millionths, "{text}");
        }
        for text in ["1", "0.1", "12.000001", "1000000"] {
            assert_eq!(text.parse::<Epsilon>().expect(text).to_string(), text);
        }
        let tenth: Epsilon = "0.1".parse().expect("a decimal");
        assert_eq!(std::iter::repeat_n(tenth, 10).sum::<Epsilon>().to_string(), "1");
    }

    #[test]
    fn an_invalid_epsilon_is_refused() {
        for text in
            ["", ".", "-1", "+1", "1,5", "1e-1", "inf", "NaN", "0", "0.0000001", "1000001", "99999999999999999999"]
        {
            assert!(text.parse::<Epsilon>().is_err(), "{text}");
        }
    }

    #[test]
    fn parts_never_add_up_to_more() {
        let epsilon: Epsilon = "0.000101".parse().expect("a decimal");
        assert!([33, 33, 34].map(|percent| epsilon.percent(percent)).into_iter().sum::<Epsilon>() <= epsilon);
    }
}
