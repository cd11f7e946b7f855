//! The same rounds with etcd. A worker hides its keys by getting the whole round from a watch, which stays open for the following
//! rounds.

use std::time::Instant;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_report::rounds::{key, value};

use super::{AT_ONCE, IN_SERIES, PAIRS, ProcessorSeconds, Turn, WORKERS, wanted_by};
use crate::{
    etcd::{Etcd, Watch, packed, unpacked},
    rounds::{VALUE_BYTES, parts},
};

pub(super) async fn turn(etcd: &Etcd, name: &str) -> Result<Turn> {
    let series = async |series| {
        let prefix = format!("{name}/{series}");
        let mut watches = try_join_all((0..WORKERS).map(|worker| etcd.watch(&prefix, worker))).await?;
        let mut times = Vec::new();
        for number in 0..IN_SERIES {
            let begun = Instant::now();
            let readers = watches.into_iter().enumerate().map(|(worker, watch)| tokio::spawn(read(worker, watch)));
            let readers: Vec<_> = readers.collect();
            let workers = parts(WORKERS, PAIRS, VALUE_BYTES).into_iter().map(|part| move || packed(&part));
            etcd.publish(&format!("{prefix}/{number}"), workers).await?;
            watches = try_join_all(readers).await?.into_iter().collect::<Result<_>>()?;
            times.push(begun.elapsed());
        }
        anyhow::Ok(times)
    };
    let (before, begun) = (ProcessorSeconds::of(&etcd.process_ids())?, Instant::now());
    let whole_rounds = try_join_all((0..AT_ONCE).map(series)).await?.concat();
    Ok(Turn::new(begun.elapsed(), [before, ProcessorSeconds::of(&etcd.process_ids())?], &whole_rounds))
}

async fn read(worker: usize, mut watch: Watch) -> Result<Watch> {
    let stored = watch.collect(WORKERS).await?;
    for number in wanted_by(worker) {
        let wanted = key(number);
        let found = stored.values().flat_map(|part| unpacked(part)).find(|(key, _)| *key == wanted);
        ensure!(found.is_some_and(|(_, found)| found == value(number, VALUE_BYTES)), "a lookup in etcd is wrong");
    }
    Ok(watch)
}
