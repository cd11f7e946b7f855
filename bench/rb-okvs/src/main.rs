//! Prints the seconds of a processor that rb-okvs takes to encode 2^N pairs of 8-byte keys and values: the fastest of three
//! runs.

use std::{env, fs, hint::black_box};

use rb_okvs::{
    okvs::RbOkvs,
    types::{Okvs, OkvsKey, OkvsValue},
};

fn main() {
    let log_pairs: u32 = env::args().nth(1).and_then(|text| text.parse().ok()).expect("usage: rb-okvs-bench LOG_PAIRS");
    let pairs = 1_u64 << log_pairs;
    let content: Vec<_> =
        (0..pairs).map(|number| (OkvsKey(number.to_le_bytes()), OkvsValue((!number).to_le_bytes()))).collect();
    let store = RbOkvs::new(content.len());
    let seconds = (0..3).map(|_| {
        let content = content.clone();
        let begun = processor_seconds();
        black_box(store.encode(content).ok().expect("one attempt in 500,000 fails"));
        processor_seconds() - begun
    });
    println!("{}", seconds.fold(f64::INFINITY, f64::min));
}

/// The CPU time of this thread, which is the only one.
fn processor_seconds() -> f64 {
    let status = fs::read_to_string("/proc/self/schedstat").expect("Linux reports it");
    let nanoseconds = status.split(' ').next().and_then(|word| word.parse::<f64>().ok());
    nanoseconds.expect("the first word is a number") / 1e9
}
