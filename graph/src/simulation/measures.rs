//! Statistics that compare estimates with exact values.

pub(super) fn relative_error(found: f64, exact: f64) -> f64 {
    (found - exact).abs() / exact.max(1.0)
}

/// The share of all that would have to move to another bin or cell, or be added or removed.
pub(super) fn misplaced_share(found: impl Iterator<Item = f64>, exact: &[f64]) -> f64 {
    let (mut excess, mut lack) = (0.0, 0.0);
    for (found, exact) in found.zip(exact) {
        excess += (found - exact).max(0.0);
        lack += (exact - found).max(0.0);
    }
    f64::max(excess, lack) / exact.iter().sum::<f64>().max(1.0)
}

/// The share of the greatest exact values that are among equally many of the greatest estimates.
pub(super) fn share_of_top(found: &[f64], exact: &[f64], count: usize) -> f64 {
    let count = count.min(exact.len());
    let Some(&last) = ascending(exact).iter().rev().take(count).next_back() else { return 1.0 };
    let hits = ascending(found).into_iter().rev().take(count).filter(|&index| exact[index] >= exact[last]).count();
    hits as f64 / count as f64
}

/// Spearman's correlation. It is 0 if either list has one value only.
pub(super) fn rank_correlation(one: &[f64], other: &[f64]) -> f64 {
    let mean = (one.len() as f64 - 1.0) / 2.0;
    let (mut product, mut one_square, mut other_square) = (0.0, 0.0, 0.0);
    for (one, other) in ranks(one).into_iter().zip(ranks(other)) {
        let (one, other) = (one - mean, other - mean);
        product += one * other;
        one_square += one * one;
        other_square += other * other;
    }
    if one_square * other_square > 0.0 { product / (one_square * other_square).sqrt() } else { 0.0 }
}

fn ascending(values: &[f64]) -> Vec<usize> {
    let mut order: Vec<_> = (0..values.len()).collect();
    order.sort_unstable_by(|&one, &other| values[one].total_cmp(&values[other]));
    order
}

/// The rank of each value; equal values share the mean of their ranks.
fn ranks(values: &[f64]) -> Vec<f64> {
    let mut ranks = vec![0.0; values.len()];
    let mut before = 0;
    for equal in ascending(values).chunk_by(|&one, &next| values[one].total_cmp(&values[next]).is_eq()) {
        let rank = before as f64 + (equal.len() - 1) as f64 / 2.0;
        for &index in equal {
            ranks[index] = rank;
        }
        before += equal.len();
    }
    ranks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_and_their_correlation_are_those_of_the_textbook() {
        assert_eq!(ranks(&[10.0, 20.0, 10.0, 5.0]), [1.5, 3.0, 1.5, 0.0]);
        assert!((rank_correlation(&[1.0, 2.0, 3.0, 9.0], &[2.0, 4.0, 6.0, 7.0]) - 1.0).abs() < 1e-12);
        assert!((rank_correlation(&[1.0, 2.0, 3.0], &[3.0, 2.0, 1.0]) + 1.0).abs() < 1e-12);
        assert!(rank_correlation(&[1.0, 1.0], &[1.0, 2.0]).abs() < 1e-12);
    }

    #[test]
    fn shares_count_what_is_misplaced_and_what_is_found() {
        assert!((misplaced_share([3.0, 7.0, 1.0].into_iter(), &[5.0, 5.0, 0.0]) - 0.3).abs() < 1e-12);
        assert!((share_of_top(&[9.0, 1.0, 8.0, 2.0], &[7.0, 6.0, 1.0, 2.0], 2) - 0.5).abs() < 1e-12);
    }
}
