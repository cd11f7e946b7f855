//! Rounded Gaussian samples in constant time.
//!
//! Each sample takes 64 uniform bits. One is the sign; the other 63 determine the magnitude by comparison with *every*
//! threshold of a table of the cumulative distribution. The probability of each value is therefore a multiple of
//! `2^-64`, and no branch or address depends on the value.
//!
//! Samples are *bit-sliced*: a word holds the same bit of 64 samples, so one logical instruction works on hundreds.

use std::array;

use zeroize::Zeroize;

use crate::{
    arithmetic::{Arithmetic, Task},
    instructions::Instructions,
    lwe::Sigma,
};

/// Sampler for one standard deviation.
#[derive(Clone, Copy)]
pub(crate) struct RoundedGaussian {
    /// `2^63` times the probability of a magnitude of at most `k`, for each `k` from 0 as long as the number is less
    /// than `2^63`.
    thresholds: &'static [u64],
}

impl RoundedGaussian {
    pub(crate) const fn new(sigma: Sigma) -> Self {
        match sigma {
            Sigma::Sixteen => Self { thresholds: &SIXTEEN },
            Sigma::ThirtyTwo => Self { thresholds: &THIRTY_TWO },
        }
    }

    /// Returns one sample for each 64 uniform bits.
    pub(crate) fn sample_all(
        self,
        instructions: Instructions,
        uniform: &[[u8; size_of::<u64>()]],
        samples: &mut [i32],
    ) {
        instructions.run(Sampling { gaussian: self, uniform, samples });
    }
}

/// Words that are processed together: two vector registers of AVX2, so that one need not wait for the other.
const WORDS: usize = 8;
const BITS: usize = u64::BITS as usize;
/// Numbers are compared in digits of this many bits.
const DIGIT_BITS: usize = 4;
const DIGIT_VALUES: usize = 1 << DIGIT_BITS;
/// Bits of the greatest magnitude.
const MAGNITUDE_BITS: usize = 9;

/// One bit of each of 512 samples.
type Slice = [u64; WORDS];

/// For each digit of the uniform numbers and each value: where the digit is at least that value.
type DigitTables = [[Slice; DIGIT_VALUES + 1]; BITS / DIGIT_BITS];

struct Sampling<'a> {
    gaussian: RoundedGaussian,
    uniform: &'a [[u8; size_of::<u64>()]],
    samples: &'a mut [i32],
}

impl Task for Sampling<'_> {
    #[inline(always)]
    #[expect(
        clippy::large_stack_arrays,
        reason = "the tables have 17 KiB, and are needed for every few hundred samples"
    )]
    fn run(self, _: impl Arithmetic) {
        let mut slices = [[0; WORDS]; BITS];
        let mut tables: DigitTables = [[[0; WORDS]; DIGIT_VALUES + 1]; BITS / DIGIT_BITS];
        for (samples, uniform) in self.samples.chunks_mut(BITS * WORDS).zip(self.uniform.chunks(BITS * WORDS)) {
            for (word, uniform) in slices.as_flattened_mut().iter_mut().zip(uniform) {
                *word = u64::from_le_bytes(*uniform);
            }
            transpose(&mut slices);
            compare_digits(&slices, &mut tables);
            // The lowest bit stays, as the sign. The magnitude takes the place of the others.
            slices[1..].fill([0; WORDS]);
            slices[1..=MAGNITUDE_BITS].copy_from_slice(&count_reached(self.gaussian.thresholds, &tables));
            transpose(&mut slices);
            for (sample, word) in samples.iter_mut().zip(slices.as_flattened()) {
                let (magnitude, sign) = ((word >> 1) as i32, ((word & 1) as i32).wrapping_neg());
                *sample = (magnitude ^ sign).wrapping_sub(sign);
            }
        }
        slices.zeroize();
        tables.zeroize();
    }
}

#[inline(always)]
fn combine(one: Slice, other: Slice, operation: impl Fn(u64, u64) -> u64) -> Slice {
    array::from_fn(|word| operation(one[word], other[word]))
}

/// Transposes eight matrices of 64 by 64 bits, by swapping ever smaller blocks (Warren, Hacker's Delight, section 7-3).
#[inline(always)]
fn transpose(rows: &mut [Slice; BITS]) {
    for size in [32, 16, 8, 4, 2, 1] {
        let left_columns = u64::MAX / ((1 << size) + 1);
        for blocks in rows.chunks_exact_mut(2 * size) {
            let (upper, lower) = blocks.split_at_mut(size);
            for (upper, lower) in upper.iter_mut().zip(lower) {
                let change = combine(*upper, *lower, |upper, lower| ((upper >> size) ^ lower) & left_columns);
                *upper = combine(*upper, change, |upper, change| upper ^ (change << size));
                *lower = combine(*lower, change, |lower, change| lower ^ change);
            }
        }
    }
}

/// Fills the tables for numbers whose bits are in `slices`, the lowest first.
#[inline(always)]
fn compare_digits(slices: &[Slice; BITS], tables: &mut DigitTables) {
    for (bits, at_least) in slices.as_chunks::<DIGIT_BITS>().0.iter().zip(tables) {
        at_least[0] = [u64::MAX; WORDS];
        // Each step extends the table for the lower bits by the next bit.
        for (place, &bit) in bits.iter().enumerate() {
            for value in 0..1 << place {
                at_least[value + (1 << place)] = combine(bit, at_least[value], |bit, lower| bit & lower);
                at_least[value] = combine(bit, at_least[value], |bit, lower| bit | lower);
            }
        }
    }
}

/// The bits of how many thresholds each number reaches, the lowest first. Only the thresholds, which are public, choose
/// the entries of the tables.
#[inline(always)]
fn count_reached(thresholds: &[u64], tables: &DigitTables) -> [Slice; MAGNITUDE_BITS] {
    // Thresholds in the tail begin with digits that are all ones, a third of all digits. A number can reach them only if
    // it begins in the same way, and entry `k` says where `k` digits do.
    let mut begins_with_ones = [[u64::MAX; WORDS]; BITS / DIGIT_BITS];
    for (digits, at_least) in (1..begins_with_ones.len()).zip(tables.iter().rev()) {
        begins_with_ones[digits] =
            combine(begins_with_ones[digits - 1], at_least[DIGIT_VALUES - 1], |higher, digit| higher & digit);
    }
    // Thresholds ascend, and counting up in a Gray code flips one bit in each step.
    let mut count = [[0; WORDS]; MAGNITUDE_BITS];
    for (number, threshold) in (1_u32..).zip(thresholds) {
        // Doubled, so that the sign does not matter.
        let mut digits = threshold << 1;
        let ones = digits.leading_ones() as usize / DIGIT_BITS;
        let mut reached = [u64::MAX; WORDS];
        for at_least in &tables[..tables.len() - ones] {
            let digit = digits as usize % DIGIT_VALUES;
            digits >>= DIGIT_BITS;
            reached = array::from_fn(|word| at_least[digit + 1][word] | (at_least[digit][word] & reached[word]));
        }
        reached = combine(reached, begins_with_ones[ones], |lower, higher| lower & higher);
        let flipped = &mut count[number.trailing_zeros() as usize];
        *flipped = combine(*flipped, reached, |bit, reached| bit ^ reached);
    }
    begins_with_ones.zeroize();
    for place in (0..MAGNITUDE_BITS - 1).rev() {
        count[place] = combine(count[place], count[place + 1], |gray, higher| gray ^ higher);
    }
    count
}

// The distribution of a rounded Gaussian's magnitude: entry `k` is `2^63 erf((k + 1/2) / (sigma sqrt(2)))`, rounded to
// nearest, up to the last entry that is less than `2^63`.
//
// Computed with 120 decimal digits from `erf(x) = 2 / sqrt(pi) exp(-x^2) sum_n 2^n x^(2n+1) / (1 3 5 .. (2n+1))`, whose
// terms are all positive.

/// Standard deviation 16.
#[rustfmt::skip]
const SIXTEEN: [u64; 146] = [
    0x0330_e69c_ba5d_8d46, 0x098f_83ff_98f3_d747, 0x0fe4_9b67_dc81_59c6, 0x1629_f31d_7816_8226, 0x1c59_8029_f74b_429b,
    0x226d_77c7_11b8_f0d9, 0x2860_5f92_909b_ff2b, 0x2e2d_1c3c_52a8_98ee, 0x33ce_fe6d_8d2e_8245, 0x3941_cdb4_4928_6fbc,
    0x3e81_d14b_20ed_661a, 0x438b_d6a3_0249_cee2, 0x485d_35a2_bfb7_3e55, 0x4cf3_d29e_1a29_c10e, 0x514e_1e13_38a1_6cda,
    0x556b_1249_d9a6_4667, 0x594a_2efa_97c9_d7bb, 0x5ceb_732e_1722_d4e3, 0x604f_558b_a970_0f6a, 0x6376_bb54_c65c_2b1c,
    0x6662_ee4e_8cf5_c3db, 0x6915_91dc_64a1_1a36, 0x6b90_978e_d137_b379, 0x6dd6_3367_c96c_c4d0, 0x6fe8_d012_8657_8877,
    0x71cb_0348_0fc0_759b, 0x737f_8293_fa38_e89c, 0x7509_18a6_261b_9ef9, 0x766a_9b57_16b3_c8fd, 0x77a6_e27c_f2fa_9f37,
    0x78c0_bfa7_adf3_0b03, 0x79ba_f6d3_6e3d_0297, 0x7a98_3819_4645_678e, 0x7b5b_1a5f_d340_0b7d, 0x7c06_1707_8a7c_488d,
    0x7c9b_8689_72d8_7cfa, 0x7d1d_9dfa_d21a_2611, 0x7d8e_6d64_fa05_b5b3, 0x7def_dedd_dd99_558e, 0x7e43_b64c_6346_58fc,
    0x7e8b_91c2_7737_2859, 0x7ec8_ea56_9def_9e75, 0x7efd_1567_1e08_3d30, 0x7f29_4631_af95_add0, 0x7f4e_8fab_e054_2d73,
    0x7f6d_e689_ec6b_d202, 0x7f88_2363_951f_2eb8, 0x7f9e_04e8_6b30_32cd, 0x7fb0_3216_feb8_140f, 0x7fbf_3c6c_60a3_9ff4,
    0x7fcb_a203_4ccf_e4d8, 0x7fd5_cf9c_2389_b0dc, 0x7fde_2288_855d_8680, 0x7fe4_ea76_e6b7_5734, 0x7fea_6b1b_c628_9da5,
    0x7fee_ddb7_56bb_32c2, 0x7ff2_7277_67b5_35c6, 0x7ff5_51b6_1e43_79ea, 0x7ff7_9d16_b665_8277, 0x7ff9_7081_fabf_d9c7,
    0x7ffa_e304_7abe_368b, 0x7ffc_0790_c00d_6b37, 0x7ffc_eda7_e45f_8f31, 0x7ffd_a1ea_f2fc_eaae, 0x7ffe_2e97_7af9_a649,
    0x7ffe_9bf1_a2d0_433a, 0x7ffe_f09d_f005_bdd5, 0x7fff_31ec_d05c_47a9, 0x7fff_6419_c884_0ae2, 0x7fff_8a80_0050_719c,
    0x7fff_a7c5_b7f6_4e78, 0x7fff_be00_0616_ce9d, 0x7fff_ced0_1461_8980, 0x7fff_db7a_e91f_cfef, 0x7fff_e4fc_a77f_7464,
    0x7fff_ec18_0f39_e431, 0x7fff_f162_e659_57bc, 0x7fff_f54f_dd5b_dbf5, 0x7fff_f836_66ac_fbd0, 0x7fff_fa58_e633_42cf,
    0x7fff_fbe9_8c43_8a00, 0x7fff_fd0e_206f_367a, 0x7fff_fde2_f40f_c52c, 0x7fff_fe7d_29e4_feb9, 0x7fff_feec_7752_403c,
    0x7fff_ff3c_7c84_b8cf, 0x7fff_ff75_cad7_9c9d, 0x7fff_ff9e_abf0_edbd, 0x7fff_ffbb_b824_1f57, 0x7fff_ffd0_477f_a513,
    0x7fff_ffde_c664_fba8, 0x7fff_ffe8_f48a_5e2c, 0x7fff_fff0_13b1_364f, 0x7fff_fff5_0a1f_767b, 0x7fff_fff8_7bf3_1438,
    0x7fff_fffa_dda7_7a7a, 0x7fff_fffc_8191_5c4c, 0x7fff_fffd_a1a4_5e49, 0x7fff_fffe_6680_02b8, 0x7fff_fffe_ec80_14ac,
    0x7fff_ffff_475b_b07c, 0x7fff_ffff_84b9_389d, 0x7fff_ffff_ae02_14e1, 0x7fff_ffff_c9ac_c113, 0x7fff_ffff_dc24_acfd,
    0x7fff_ffff_e86c_6bf1, 0x7fff_ffff_f08e_a6d2, 0x7fff_ffff_f5ec_6bf4, 0x7fff_ffff_f973_3f1a, 0x7fff_ffff_fbc2_426a,
    0x7fff_ffff_fd43_a4ed, 0x7fff_ffff_fe3d_f6f4, 0x7fff_ffff_fedf_ec2a, 0x7fff_ffff_ff48_4d1d, 0x7fff_ffff_ff8b_4f21,
    0x7fff_ffff_ffb6_288d, 0x7fff_ffff_ffd1_73cc, 0x7fff_ffff_ffe2_c526, 0x7fff_ffff_ffed_b71c, 0x7fff_ffff_fff4_9b1a,
    0x7fff_ffff_fff8_ed4e, 0x7fff_ffff_fffb_a04e, 0x7fff_ffff_fffd_4e43, 0x7fff_ffff_fffe_58bf, 0x7fff_ffff_fffe_fd46,
    0x7fff_ffff_ffff_6273, 0x7fff_ffff_ffff_a06e, 0x7fff_ffff_ffff_c640, 0x7fff_ffff_ffff_dd3d, 0x7fff_ffff_ffff_eb28,
    0x7fff_ffff_ffff_f38d, 0x7fff_ffff_ffff_f897, 0x7fff_ffff_ffff_fb9c, 0x7fff_ffff_ffff_fd68, 0x7fff_ffff_ffff_fe7a,
    0x7fff_ffff_ffff_ff1b, 0x7fff_ffff_ffff_ff7a, 0x7fff_ffff_ffff_ffb2, 0x7fff_ffff_ffff_ffd3, 0x7fff_ffff_ffff_ffe6,
    0x7fff_ffff_ffff_fff1, 0x7fff_ffff_ffff_fff7, 0x7fff_ffff_ffff_fffb, 0x7fff_ffff_ffff_fffd, 0x7fff_ffff_ffff_fffe,
    0x7fff_ffff_ffff_ffff,
];

/// Standard deviation 32.
#[rustfmt::skip]
const THIRTY_TWO: [u64; 293] = [
    0x0198_8011_e69b_daf6, 0x04c9_1a1e_3178_46cc, 0x07f8_8230_7a23_51c2, 0x0b25_ed4b_6fda_2965, 0x0e50_91ee_7d1c_6c63,
    0x1177_a8ab_7955_e31e, 0x149a_6cb9_c6bc_a019, 0x17b8_1c86_279a_0493, 0x1acf_fa3e_9be8_a5c8, 0x1de1_4c59_9f0e_b672,
    0x20eb_5e18_2575_20e0, 0x23ed_8001_c2bd_4039, 0x26e7_085a_6b4e_482e, 0x29d7_5391_4eca_10f3, 0x2cbd_c4a8_5497_8e0c,
    0x2f99_c593_cffe_91c9, 0x326a_c792_0e32_433c, 0x3530_437a_6e02_7aa6, 0x37e9_ba03_bea3_fc82, 0x3a96_b401_b0f7_c301,
    0x3d36_c299_34d5_8966, 0x3fc9_7f6b_aa01_15ba, 0x424e_8cb8_da80_2e11, 0x44c5_9577_c1e5_4c7a, 0x472e_4d66_32b6_79b1,
    0x4988_710f_7846_df12, 0x4bd3_c5ca_200c_a1b3, 0x4e10_19ad_219d_0ff2, 0x503d_437c_a7f2_793b, 0x525b_228e_c95e_7b91,
    0x5469_9ea8_8580_8a47, 0x5668_a7d3_69b4_76e8, 0x5858_362c_44a3_a432, 0x5a38_49ab_58eb_5e6b, 0x5c08_e9e6_851c_0fa7,
    0x5dca_25cd_dcaa_76d7, 0x5f7c_1363_31c2_cfc4, 0x611e_cf6d_1345_63d8, 0x62b2_7d25_c48d_ec4f, 0x6437_45e6_b607_4de5,
    0x65ad_58d1_05f9_51b5, 0x6714_ea73_907d_cd99, 0x686e_346f_1427_a81a, 0x69b9_7518_eeab_5e96, 0x6af6_ef1c_f1d2_b5d1,
    0x6c26_e91e_cd41_d1b1, 0x6d49_ad5b_8521_fa2a, 0x6e5f_894b_68b5_9b55, 0x6f68_cd44_f63a_1536, 0x7065_cc21_135f_bd3f,
    0x7156_dae0_fb18_6767, 0x723c_5056_3a9a_707f, 0x7316_84cd_104b_1d68, 0x73e5_d1b9_77e0_8c25, 0x74aa_9167_2782_6f75,
    0x7565_1eac_ba11_e3ca, 0x7615_d4a2_3b1b_c7c1, 0x76bd_0e5b_415d_5088, 0x775b_26a4_bd3e_6a68, 0x77f0_77c6_9946_3c9d,
    0x787d_5b49_4360_4098, 0x7902_29bf_2ed7_14d9, 0x797f_3a92_583f_b828, 0x79f4_e3d5_ce35_2d65, 0x7a63_7a1b_3bc1_7e83,
    0x7acb_504c_6bac_5061, 0x7b2c_b788_b6a6_2c60, 0x7b87_ff06_496e_96e0, 0x7bdd_73f7_2ba5_1eee, 0x7c2d_6171_ebf4_d512,
    0x7c78_105d_d2b7_010f, 0x7cbd_c762_7905_7d78, 0x7cfe_cada_9f7d_e122, 0x7d3b_5cca_1daa_c172, 0x7d73_bcd6_c125_41e8,
    0x7da8_2843_f203_81cd, 0x7dd8_d9f0_f10c_52dd, 0x7e06_0a59_8369_75f4, 0x7e2f_ef98_df2a_668a, 0x7e56_bd6e_abd5_1ea1,
    0x7e7a_a545_ea7a_7cc2, 0x7e9b_d63d_9943_2108, 0x7eba_7d32_e729_8dd0, 0x7ed6_c4cc_cd90_e45f, 0x7ef0_d588_e696_7477,
    0x7f08_d5c9_5859_4e1a, 0x7f1e_e9e3_aef7_f224, 0x7f33_3430_80ab_1faa, 0x7f45_d51b_b927_bdc3, 0x7f56_eb35_6b4b_6946,
    0x7f66_9343_0a01_e320, 0x7f74_e850_eb48_6e66, 0x7f82_03c3_fa32_5d18, 0x7f8d_fd6b_7ed3_2b64, 0x7f98_eb92_e4f2_86dc,
    0x7fa2_e313_6c69_bf79, 0x7fab_f765_affd_051b, 0x7fb4_3ab2_f16a_7a73, 0x7fbb_bde6_1b42_e63b, 0x7fc2_90bc_6ae9_5749,
    0x7fc8_c1d5_b6ce_6f66, 0x7fce_5ec4_469f_995f, 0x7fd3_741c_34b0_dcd5, 0x7fd8_0d82_5160_4756, 0x7fdc_35ba_8293_3f27,
    0x7fdf_f6b5_9ab8_0c69, 0x7fe3_599e_a3e8_3a12, 0x7fe6_66e7_9ce3_1bf1, 0x7fe9_2655_a69a_f5b9, 0x7feb_9f0c_a1fb_4cbe,
    0x7fed_d79a_3e64_5ce7, 0x7fef_d600_7a17_210d, 0x7ff1_9fbf_9677_a3d4, 0x7ff3_39df_82a1_3f24, 0x7ff4_a8f8_bf4b_00a5,
    0x7ff5_f13c_bf6a_9d5a, 0x7ff7_167d_c963_45a8, 0x7ff8_1c36_5cdc_5ee5, 0x7ff9_0590_219b_c5e6, 0x7ff9_d56a_63f0_e6e7,
    0x7ffa_8e60_2362_c9f4, 0x7ffb_32cd_b86c_4ad9, 0x7ffb_c4d6_1620_26fe, 0x7ffc_4667_ac93_686f, 0x7ffc_b940_f0e9_00aa,
    0x7ffd_1ef4_8fce_1a3e, 0x7ffd_78ed_4f24_b3ec, 0x7ffd_c871_a382_5cfc, 0x7ffe_0ea6_fe0c_3d46, 0x7ffe_4c94_d718_baf1,
    0x7ffe_8327_79da_c471, 0x7ffe_b332_9533_b26a, 0x7ffe_dd73_959f_7661, 0x7fff_0293_cc03_f075, 0x7fff_232a_6500_5046,
    0x7fff_3fbe_342c_c880, 0x7fff_58c7_568e_00a2, 0x7fff_6eb0_af52_f167, 0x7fff_81d9_41c7_85d9, 0x7fff_9295_6b3a_bb3b,
    0x7fff_a12f_ff6c_4802, 0x7fff_adeb_49ec_4041, 0x7fff_b901_f6ae_e5ca, 0x7fff_c2a7_e3ef_f532, 0x7fff_cb0a_df5b_6975,
    0x7fff_d253_504d_f1e0, 0x7fff_d8a4_d0dd_3ed2, 0x7fff_de1e_b737_e2e6, 0x7fff_e2dc_90cd_d2a3, 0x7fff_e6f6_9095_8d10,
    0x7fff_ea81_f1a6_a7e8, 0x7fff_ed91_4f48_d37c, 0x7fff_f034_f37e_63f4, 0x7fff_f27b_1cfa_fb67, 0x7fff_f470_3d62_059e,
    0x7fff_f61f_3095_4446, 0x7fff_f791_6dc9_a14f, 0x7fff_f8cf_3307_ccc4, 0x7fff_f9df_abae_c2a9, 0x7fff_fac9_1280_22c2,
    0x7fff_fb90_cfb1_36c0, 0x7fff_fc3b_936f_891f, 0x7fff_fccd_6d3c_f7d2, 0x7fff_fd49_e07d_27e7, 0x7fff_fdb3_f685_1b4b,
    0x7fff_fe0e_4e75_5729, 0x7fff_fe5b_2b1f_794e, 0x7fff_fe9c_7f31_3ed9, 0x7fff_fed3_f7d8_c860, 0x7fff_ff03_0610_4a6e,
    0x7fff_ff2a_e6ba_4888, 0x7fff_ff4c_a9b2_e8be, 0x7fff_ff69_37f6_d384, 0x7fff_ff81_58fc_648c, 0x7fff_ff95_b758_a447,
    0x7fff_ffa6_e4c6_8d7f, 0x7fff_ffb5_5da4_7ecb, 0x7fff_ffc1_8bf9_5d2e, 0x7fff_ffcb_ca10_d473, 0x7fff_ffd4_64bc_44b0,
    0x7fff_ffdb_9d44_44b7, 0x7fff_ffe1_ab15_29be, 0x7fff_ffe6_bd2f_b80c, 0x7fff_ffea_fb65_faba, 0x7fff_ffee_876b_3d57,
    0x7fff_fff1_7dbd_3dc7, 0x7fff_fff3_f66b_e3a0, 0x7fff_fff6_05c4_19b4, 0x7fff_fff7_bce1_cb7c, 0x7fff_fff9_2a2c_8038,
    0x7fff_fffa_59c1_96eb, 0x7fff_fffb_55ce_be73, 0x7fff_fffc_26de_ea7c, 0x7fff_fffc_d41b_b721, 0x7fff_fffd_6384_e870,
    0x7fff_fffd_da1f_7747, 0x7fff_fffe_3c1d_6968, 0x7fff_fffe_8cff_85a0, 0x7fff_fffe_cfb1_ce24, 0x7fff_ffff_06a3_89b9,
    0x7fff_ffff_33db_8746, 0x7fff_ffff_5909_2e7d, 0x7fff_ffff_7792_dad4, 0x7fff_ffff_90a1_eb7c, 0x7fff_ffff_a52c_e353,
    0x7fff_ffff_b5ff_e603, 0x7fff_ffff_c3c3_d406, 0x7fff_ffff_cf04_3d41, 0x7fff_ffff_d834_5966, 0x7fff_ffff_dfb3_2e16,
    0x7fff_ffff_e5cf_0488, 0x7fff_ffff_eac8_4b34, 0x7fff_ffff_eed3_fb9b, 0x7fff_ffff_f21d_9863, 0x7fff_ffff_f4c8_d4d3,
    0x7fff_ffff_f6f2_f40d, 0x7fff_ffff_f8b3_ebfd, 0x7fff_ffff_fa1f_561c, 0x7fff_ffff_fb45_3674, 0x7fff_ffff_fc32_9ff4,
    0x7fff_ffff_fcf2_3bfd, 0x7fff_ffff_fd8c_ba0c, 0x7fff_ffff_fe09_2ba6, 0x7fff_ffff_fe6d_4fef, 0x7fff_ffff_febd_d1b1,
    0x7fff_ffff_fefe_7a4f, 0x7fff_ffff_ff32_5b7a, 0x7fff_ffff_ff5b_f15e, 0x7fff_ffff_ff7d_3e8c, 0x7fff_ffff_ff97_e2ce,
    0x7fff_ffff_ffad_2dc8, 0x7fff_ffff_ffbe_2e21, 0x7fff_ffff_ffcb_bde2, 0x7fff_ffff_ffd6_8c81, 0x7fff_ffff_ffdf_270f,
    0x7fff_ffff_ffe5_fed7, 0x7fff_ffff_ffeb_6ebe, 0x7fff_ffff_ffef_bf9e, 0x7fff_ffff_fff3_2bcd, 0x7fff_ffff_fff5_e1f2,
    0x7fff_ffff_fff8_0757, 0x7fff_ffff_fff9_b9be, 0x7fff_ffff_fffb_10e3, 0x7fff_ffff_fffc_1fae, 0x7fff_ffff_fffc_f52b,
    0x7fff_ffff_fffd_9d50, 0x7fff_ffff_fffe_219e, 0x7fff_ffff_fffe_899e, 0x7fff_ffff_fffe_db4a, 0x7fff_ffff_ffff_1b5d,
    0x7fff_ffff_ffff_4d96, 0x7fff_ffff_ffff_74e9, 0x7fff_ffff_ffff_93ab, 0x7fff_ffff_ffff_abb5, 0x7fff_ffff_ffff_be7a,
    0x7fff_ffff_ffff_cd1d, 0x7fff_ffff_ffff_d885, 0x7fff_ffff_ffff_e166, 0x7fff_ffff_ffff_e84e, 0x7fff_ffff_ffff_edab,
    0x7fff_ffff_ffff_f1d5, 0x7fff_ffff_ffff_f50f, 0x7fff_ffff_ffff_f790, 0x7fff_ffff_ffff_f97f, 0x7fff_ffff_ffff_fafe,
    0x7fff_ffff_ffff_fc26, 0x7fff_ffff_ffff_fd0a, 0x7fff_ffff_ffff_fdba, 0x7fff_ffff_ffff_fe42, 0x7fff_ffff_ffff_feaa,
    0x7fff_ffff_ffff_fefa, 0x7fff_ffff_ffff_ff38, 0x7fff_ffff_ffff_ff67, 0x7fff_ffff_ffff_ff8b, 0x7fff_ffff_ffff_ffa7,
    0x7fff_ffff_ffff_ffbc, 0x7fff_ffff_ffff_ffcc, 0x7fff_ffff_ffff_ffd9, 0x7fff_ffff_ffff_ffe2, 0x7fff_ffff_ffff_ffe9,
    0x7fff_ffff_ffff_ffef, 0x7fff_ffff_ffff_fff3, 0x7fff_ffff_ffff_fff6, 0x7fff_ffff_ffff_fff9, 0x7fff_ffff_ffff_fffa,
    0x7fff_ffff_ffff_fffc, 0x7fff_ffff_ffff_fffd, 0x7fff_ffff_ffff_fffe, 0x7fff_ffff_ffff_fffe, 0x7fff_ffff_ffff_ffff,
    0x7fff_ffff_ffff_ffff, 0x7fff_ffff_ffff_ffff, 0x7fff_ffff_ffff_ffff,
];

#[cfg(test)]
mod tests;
