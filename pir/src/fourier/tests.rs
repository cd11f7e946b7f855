//! Compares products with schoolbook multiplication, and checks their rounding errors.

use proptest::prelude::*;
use silhouette_fuzz::config;

use super::*;
use crate::arithmetic::{Arithmetic, LANES, Task};
use crate::instructions::Instructions;
use crate::lwe::DIMENSION;
use crate::reference::negacyclic_product;

/// The product of two polynomials, one of them by halves, in every lane.
struct Product<'a> {
    words: &'a [i32],
    small: &'a [i32],
    result: &'a mut Vec<u32>,
}

impl Task for Product<'_> {
    fn run(self, arithmetic: impl Arithmetic) {
        let (mut words, mut small) = (Spectra::zero(), Spectra::zero());
        for lane in 0..LANES {
            for index in 0..DIMENSION {
                words.set(lane, index, halves(self.words[index].cast_unsigned())[lane % 2]);
                small.set(lane, index, f64::from(self.small[index]));
            }
        }
        words.transform(arithmetic);
        small.transform(arithmetic);
        let mut product = Spectra::zero();
        product.set_product(arithmetic, &words, &small);
        product.transform_back(arithmetic);
        let mut words = vec![[0; LANES]; DIMENSION];
        product.to_words(arithmetic, &mut words);
        let join = |halves: &[u32; 2]| whole(halves[0], halves[1]);
        for lanes in &words {
            assert!(lanes.as_chunks().0.iter().all(|halves| join(halves) == whole(lanes[0], lanes[1])), "lanes");
        }
        let found = words.iter().map(|lanes| whole(lanes[0], lanes[1])).collect();
        *self.result = found;
    }
}

fn product(instructions: Instructions, words: &[i32], small: &[i32]) -> Vec<u32> {
    let mut product = Vec::new();
    instructions.run(Product { words, small, result: &mut product });
    product
}

proptest! {
    #![proptest_config(config(40))]

    #[test]
    fn products_agree_with_schoolbook_multiplication(
        words in prop::collection::vec(any::<i32>(), DIMENSION),
        small in prop::collection::vec(-400_i32..400, DIMENSION),
    ) {
        let expected = negacyclic_product(&words, &small);
        for (name, instructions) in Instructions::every_set() {
            prop_assert_eq!(&product(instructions, &words, &small), &expected, "{}", name);
        }
    }
}

#[test]
fn products_of_the_greatest_magnitudes_are_exact() {
    for word in [i32::MIN, i32::MAX, 0x7fff_7fff, -0x7fff_8000] {
        let words = vec![word; DIMENSION];
        for digit in [-128, 127, -512] {
            let digits = vec![digit; DIMENSION];
            let expected = negacyclic_product(&words, &digits);
            for (name, instructions) in Instructions::every_set() {
                assert_eq!(product(instructions, &words, &digits), expected, "{name}");
            }
        }
    }
}

#[test]
fn the_highest_power_times_x_is_minus_one() {
    let mut left = vec![0; DIMENSION];
    let mut right = left.clone();
    left[DIMENSION - 1] = 1;
    right[1] = 1;
    let mut expected = vec![0_u32; DIMENSION];
    expected[0] = u32::MAX;
    assert_eq!(product(Instructions::Portable, &left, &right), expected);
}

#[test]
fn joining_the_halves_restores_the_word() {
    for word in [0, 1, 0x7fff, 0x8000, 0xffff, 0x7fff_7fff, 0x7fff_8000, 0x8000_0000, 0x8000_8000, u32::MAX] {
        let halves = halves(word);
        assert!(halves.iter().all(|half| (-32_768.0..=32_767.0).contains(half)), "{word:#x}");
        let [lower, upper] = halves.map(|half| (half as i32).cast_unsigned());
        assert_eq!(whole(lower, upper), word);
    }
}
