//! Decides how often a comparison with the last release is repeated, so that noise costs time instead of changing the verdict.

const MAX_TURNS: usize = 9;
/// A comparison is decided once this many more turns lie on one side of its limit than on the other.
const DECISIVE_LEAD: usize = 3;

/// Whether the turns so far disagree too much on whether their ratio is within a limit. Each has the release's figure, and then ours.
pub fn needs_another_turn(turns: &[[f64; 2]], max_ratio: f64) -> bool {
    let above = turns.iter().filter(|[old, new]| *new > max_ratio * old).count();
    turns.len() < MAX_TURNS && above.abs_diff(turns.len() - above) < DECISIVE_LEAD
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many turns there are if their ratios repeat these, on a machine that slows down with each turn.
    fn turns_with(ratios: &[f64]) -> usize {
        let turns: Vec<_> =
            (1..=20).map(f64::from).zip(ratios.iter().cycle()).map(|(old, it)| [old, old * it]).collect();
        (0..turns.len()).take_while(|count| needs_another_turn(&turns[..*count], 1.25)).count()
    }

    #[test]
    fn outliers_add_turns_up_to_a_limit() {
        assert_eq!([turns_with(&[1.2]), turns_with(&[1.3])], [3, 3]);
        assert_eq!(turns_with(&[9.0, 9.0, 1.0, 1.0, 1.0, 1.0, 1.0]), 7);
        assert_eq!(turns_with(&[0.1, 0.1, 1.3, 1.3, 1.3, 1.3, 1.3]), 7);
        assert_eq!(turns_with(&[1.3, 1.2]), MAX_TURNS);
    }
}
