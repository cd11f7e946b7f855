//! Answers on one core, in bytes of the matrix per second times the number of queries. The baseline only sums the same
//! bytes, with vectors of the same width.

mod round;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};

/// Number of queries that share a pass.
const QUERIES: usize = 8;

fn answer(criterion: &mut Criterion) {
    // The first matrix has 20 MB, which a third-level cache holds; the second one has 157 MB.
    for (name, capacity, value_bytes) in
        [("answer, 2^20 pairs of 8 bytes", 1 << 20, 8), ("answer, 2^17 pairs of 1 KiB", 1 << 17, 1_024)]
    {
        let (plan, _, database) = round::round(capacity, value_bytes);
        let queries: Vec<Vec<u8>> = (0..QUERIES as u8).map(|number| query(&plan, number)).collect();
        let queries: Vec<&[u8]> = queries.iter().map(Vec::as_slice).collect();
        let mut group = criterion.benchmark_group(name);
        group.sample_size(20);
        group.throughput(Throughput::Bytes(plan.matrix_bytes()));
        group.bench_function("reading alone", |bencher| bencher.iter(|| read(database.cells())));
        group.bench_function("one query", |bencher| bencher.iter(|| database.answer(queries[0])));
        group.throughput(Throughput::Bytes(plan.matrix_bytes() * QUERIES as u64));
        group.bench_function("eight queries", |bencher| bencher.iter(|| database.answer_many(&queries)));
        group.finish();
    }
}

/// Returns random bytes that form a valid query.
fn query(plan: &silhouette_pir::Plan, number: u8) -> Vec<u8> {
    let mut bytes = vec![0; plan.query_bytes() as usize];
    blake3::Hasher::new().update(&[number]).finalize_xof().fill(&mut bytes);
    if let Some(last) = bytes.last_mut() {
        *last = 0;
    }
    bytes
}

/// The sum of all words.
fn read(cells: &[u8]) -> u64 {
    #[cfg(target_arch = "x86_64")]
    {
        #[target_feature(enable = "avx512f")]
        fn avx512(cells: &[u8]) -> u64 {
            sum(cells)
        }
        #[target_feature(enable = "avx2")]
        fn avx2(cells: &[u8]) -> u64 {
            sum(cells)
        }
        if is_x86_feature_detected!("avx512f") {
            #[expect(unsafe_code, reason = "the machine has AVX-512, as was asked")]
            // SAFETY: the machine has AVX-512.
            return unsafe { avx512(cells) };
        }
        if is_x86_feature_detected!("avx2") {
            #[expect(unsafe_code, reason = "the machine has AVX2, as was asked")]
            // SAFETY: the machine has AVX2.
            return unsafe { avx2(cells) };
        }
    }
    sum(cells)
}

#[inline(always)]
fn sum(cells: &[u8]) -> u64 {
    // Several independent sums, to hide the latency of an addition.
    const SUMS: usize = 64;
    let mut sums = [0_u64; SUMS];
    for words in cells.as_chunks::<8>().0.as_chunks::<SUMS>().0 {
        for (sum, word) in sums.iter_mut().zip(words) {
            *sum = sum.wrapping_add(u64::from_le_bytes(*word));
        }
    }
    sums.into_iter().fold(0, u64::wrapping_add)
}

criterion_group!(benches, answer);
criterion_main!(benches);
