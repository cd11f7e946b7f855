//! Replaces the first chunk of an upload in the data directory of a stopped node, and encrypts it as the node would.
//!
//! The system tests use it to make a member diverge. It is a program so that they need not link the server.

use std::{error::Error, path::PathBuf};

use clap::Parser;
use silhouette_server::{
    ids::{RoundUid, UploadId, WorkerName},
    state::ChunkKey,
    storage::Store,
};

#[derive(Parser)]
struct Arguments {
    data_dir: PathBuf,
    round: RoundUid,
    worker: WorkerName,
    upload: UploadId,
    /// A file with an encoded `PublishChunk`.
    chunk: PathBuf,
}

fn main() -> Result<(), Box<dyn Error>> {
    let Arguments { data_dir, round, worker, upload, chunk } = Arguments::parse();
    let key = ChunkKey::new(round, &worker, upload, 0);
    Store::open(&data_dir)?.stage_chunks(&[(key, std::fs::read(chunk)?.into())])?;
    Ok(())
}
