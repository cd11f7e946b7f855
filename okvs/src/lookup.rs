//! Lookups in a local encoding, of one key or many.

use zeroize::Zeroizing;

use crate::{
    Encoding,
    blocks::LANES,
    digest::Digest,
    probe::Expansions,
    simd::{Instructions, lines::LINE_BYTES},
};

/// Number of keys that are sorted by band and looked up together.
const TOGETHER: usize = 1 << 13;

impl Encoding {
    /// Looks up `key`. Returns its value, or `None` if it was never published (with probability `2^-64`, wrong bytes
    /// instead).
    ///
    /// Reads exactly the key's band, so the memory addresses depend on the key. Use it on a client that has the
    /// encoding, not on a server that must not learn the key.
    pub fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.get_all(&[key]).pop().flatten()
    }

    /// Looks up many `keys`. The results are those of [`Encoding::get`], in a third of the time.
    pub fn get_all<K: AsRef<[u8]>>(&self, keys: &[K]) -> Vec<Option<Vec<u8>>> {
        // The rest has no type parameter, so that it is compiled and optimised in this crate.
        let keys: Vec<&[u8]> = keys.iter().map(AsRef::as_ref).collect();
        self.get_with(&keys, Instructions::detect())
    }

    pub(crate) fn get_with(&self, keys: &[&[u8]], instructions: Instructions) -> Vec<Option<Vec<u8>>> {
        let parameters = self.parameters();
        let shape = parameters.shape();
        let row_bytes = shape.row_bytes() as usize;
        let band_bytes = shape.band_width() as usize * row_bytes;
        let mut expansions = Expansions::new(parameters, &(0..row_bytes), instructions);
        let mut sum = Zeroizing::new(vec![0; row_bytes]);
        let mut digests = Zeroizing::new(vec![Digest::default(); keys.len().min(TOGETHER)]);
        let mut order = Zeroizing::new(Vec::with_capacity(digests.len()));
        let mut found = vec![None; digests.len()];
        let mut values = Vec::with_capacity(keys.len());
        for keys in keys.chunks(TOGETHER) {
            let digests = &mut digests[..keys.len()];
            parameters.keys().digest_all(keys.iter().copied(), digests, instructions);
            // Bands overlap: in this order, all rows of a band except the last are already in the cache. Each number
            // holds row and key.
            order.clear();
            order.extend((0..).zip(&*digests).map(|(key, digest)| {
                let (shard, start) = (digest.shard(shape.shards()), digest.start(parameters.starts()));
                let row = u64::from(shard) * u64::from(shape.rows_per_shard()) + u64::from(start);
                row * TOGETHER as u64 + key
            }));
            order.sort_unstable();
            for order in order.chunks(LANES) {
                expansions.expand(order.iter().map(|place| digests[row_and_key(*place).1]));
                for (lane, place) in order.iter().enumerate() {
                    let (coefficients, mask) = expansions.get(lane);
                    let (row, key) = row_and_key(*place);
                    let band = &self.cells()[row * row_bytes..][..band_bytes];
                    add_selected(instructions, band, coefficients, &mut sum);
                    found[key] = shape.rows().open(&mut sum, mask).map(<[u8]>::to_vec);
                }
            }
            values.extend(found[..keys.len()].iter_mut().map(Option::take));
        }
        values
    }
}

/// Splits a number of the order into row and key.
const fn row_and_key(place: u64) -> (usize, usize) {
    ((place / TOGETHER as u64) as usize, (place % TOGETHER as u64) as usize)
}

/// Size of a row with a value of eight bytes, such as a number, which is what most rounds publish.
const NUMBER_ROW_BYTES: usize = 16;

/// Number of such rows that are added at once.
const ROWS_AT_ONCE: usize = LINE_BYTES / NUMBER_ROW_BYTES;

/// Sets `sum` to the sum modulo 256 of the rows of `band` whose bit is set.
fn add_selected(instructions: Instructions, band: &[u8], bits: &[u64], sum: &mut [u8]) {
    match instructions {
        Instructions::Portable => add_selected_here(band, bits, sum),
        #[cfg(target_arch = "x86_64")]
        Instructions::Avx2(token) => compiled::for_avx2(token, band, bits, sum),
    }
}

#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "vector instructions need a processor that has them")]
mod compiled {
    use super::add_selected_here;
    use crate::simd::Avx2;

    pub(super) fn for_avx2(_: Avx2, band: &[u8], bits: &[u64], sum: &mut [u8]) {
        #[target_feature(enable = "avx2")]
        fn compiled(band: &[u8], bits: &[u64], sum: &mut [u8]) {
            add_selected_here(band, bits, sum);
        }
        // SAFETY: the token proves that the processor has these instructions.
        unsafe { compiled(band, bits, sum) }
    }
}

#[expect(clippy::inline_always, reason = "compiled once for each set of vector instructions")]
#[inline(always)]
fn add_selected_here(band: &[u8], bits: &[u64], sum: &mut [u8]) {
    let selected = |column: usize| bits[column / 64] >> (column % 64);
    match sum.len() {
        256.. => return add_in_strips::<256>(band, bits, sum),
        128.. => return add_in_strips::<128>(band, bits, sum),
        64.. => return add_in_strips::<64>(band, bits, sum),
        32.. => return add_in_strips::<32>(band, bits, sum),
        17.. => return add_in_strips::<16>(band, bits, sum),
        _ => sum.fill(0),
    }
    let mut added = 0;
    if let Ok(sum) = <&mut [u8; NUMBER_ROW_BYTES]>::try_from(&mut *sum) {
        let mut sums = [0; LINE_BYTES];
        for rows in band.as_chunks::<LINE_BYTES>().0 {
            let masks = &SELECTED[selected(added) as usize % SELECTED.len()];
            for ((sum, cell), mask) in sums.iter_mut().zip(rows).zip(masks) {
                *sum = u8::wrapping_add(*sum, cell & mask);
            }
            added += ROWS_AT_ONCE;
        }
        for row in sums.as_chunks::<NUMBER_ROW_BYTES>().0 {
            add(sum, row, u8::MAX);
        }
    }
    for (column, row) in band.chunks_exact(sum.len()).enumerate().skip(added) {
        // The factor is all ones or all zeros, which avoids a branch.
        add(sum, row, 0_u8.wrapping_sub(selected(column) as u8 & 1));
    }
}

/// The same for rows of at least `WIDTH` bytes. The sum of a strip of that width stays in registers while all rows are
/// added. The last strip overlaps the one before it, so that no byte is added by itself.
#[expect(clippy::inline_always, reason = "as above")]
#[inline(always)]
fn add_in_strips<const WIDTH: usize>(band: &[u8], bits: &[u64], sum: &mut [u8]) {
    let row_bytes = sum.len();
    for start in (0..row_bytes).step_by(WIDTH).map(|start| start.min(row_bytes - WIDTH)) {
        let mut strip = [0; WIDTH];
        for (rows, mut bits) in band.chunks(64 * row_bytes).zip(bits.iter().copied()) {
            for row in rows.chunks_exact(row_bytes) {
                add(&mut strip, &row[start..][..WIDTH], 0_u8.wrapping_sub(bits as u8 & 1));
                bits >>= 1;
            }
        }
        sum[start..][..WIDTH].copy_from_slice(&strip);
    }
}

/// Adds the bytes of `row` that `mask` selects.
#[expect(clippy::inline_always, reason = "as above")]
#[inline(always)]
fn add(sum: &mut [u8], row: &[u8], mask: u8) {
    for (total, cell) in sum.iter_mut().zip(row) {
        *total = total.wrapping_add(cell & mask);
    }
}

/// For each combination of four bits, the mask that selects these rows of a line.
static SELECTED: [[u8; LINE_BYTES]; 1 << ROWS_AT_ONCE] = {
    let mut masks = [[0; LINE_BYTES]; 1 << ROWS_AT_ONCE];
    let mut bits = 0;
    while bits < masks.len() {
        let mut byte = 0;
        while byte < LINE_BYTES {
            if bits >> (byte / NUMBER_ROW_BYTES) & 1 == 1 {
                masks[bits][byte] = u8::MAX;
            }
            byte += 1;
        }
        bits += 1;
    }
    masks
};

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::simd::testing::every_set;

    proptest! {
        #![proptest_config(config(500))]

        #[test]
        fn every_set_of_instructions_adds_the_selected_rows(
            row_bytes in prop_oneof![Just(NUMBER_ROW_BYTES), 1_usize..100, 100_usize..600],
            bits in prop::collection::vec(prop_oneof![any::<u64>(), Just(0), Just(u64::MAX)], 1..5),
            last_word in 1_usize..=64,
            cell in prop_oneof![Just(None), any::<u8>().prop_map(Some)],
            seed in any::<u64>(),
        ) {
            let columns = (bits.len() - 1) * 64 + last_word;
            // All cells alike, or none like its neighbours.
            let cells = (0..(columns * row_bytes) as u64).map(|i| cell.unwrap_or((seed.wrapping_mul(2 * i + 1) >> 56) as u8));
            let band: Vec<u8> = cells.collect();
            let mut expected = vec![0_u8; row_bytes];
            for (column, row) in band.chunks(row_bytes).enumerate().filter(|(column, _)| bits[column / 64] >> (column % 64) & 1 == 1) {
                prop_assert!(column < columns);
                expected.iter_mut().zip(row).for_each(|(sum, cell)| *sum = sum.wrapping_add(*cell));
            }
            for instructions in every_set() {
                let mut sum = vec![0xa5; row_bytes];
                add_selected(instructions, &band, &bits, &mut sum);
                prop_assert_eq!(&sum, &expected, "{:?}", instructions);
            }
        }
    }
}
