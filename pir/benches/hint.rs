//! A round's hint, on one core: bytes of the matrix per second.

mod round;

use std::num::NonZeroUsize;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};

fn hint(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("hint");
    group.sample_size(10);
    for (name, capacity, value_bytes) in
        [("2^20 pairs of 8 bytes", 1 << 20, 8), ("2^14 pairs of 1 KiB", 1 << 14, 1_024)]
    {
        let (plan, _, database) = round::round(capacity, value_bytes);
        group.throughput(Throughput::Bytes(plan.matrix_bytes()));
        group.bench_function(name, |bencher| bencher.iter(|| database.hint(NonZeroUsize::MIN)));
    }
    group.finish();
}

criterion_group!(benches, hint);
criterion_main!(benches);
