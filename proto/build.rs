//! Generates messages, clients and servers from `silhouette/v1/*.proto`, and the descriptor set for reflection.

use std::{env, error::Error, fs, path::PathBuf};

const FILES: [&str; 6] = [
    "silhouette/v1/rounds.proto",
    "silhouette/v1/runs.proto",
    "silhouette/v1/retrieval.proto",
    "silhouette/v1/lists.proto",
    "silhouette/v1/cluster.proto",
    "silhouette/v1/raft.proto",
];

/// These would make every message of a stream as large as its rare last one.
const BOXED_FIELDS: [&str; 5] = [
    "StartRoundRequest.step",
    "RoundsExchangeResponse.event.change",
    "RoundsExchangeResponse.event.step",
    "WatchRoundResponse.table",
    "Step.table",
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=silhouette");
    let mut compiler = protox::Compiler::new(["."])?;
    compiler.include_imports(true).include_source_info(true).open_files(FILES)?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("silhouette.bin"), compiler.encode_file_descriptor_set())?;
    let grpc = cfg!(feature = "grpc");
    let generator = tonic_prost_build::configure().build_client(grpc).build_server(grpc);
    let generator = BOXED_FIELDS.into_iter().fold(generator, tonic_prost_build::Builder::boxed);
    Ok(generator.bytes(".").codec_path("crate::SmallBufferCodec").compile_fds(compiler.file_descriptor_set())?)
}
