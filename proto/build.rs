//! Generates messages, clients and servers from `silhouette/v1/*.proto`, and the descriptor set for reflection.

use std::{env, error::Error, fs, path::PathBuf};

const FILES: [&str; 5] = [
    "silhouette/v1/rounds.proto",
    "silhouette/v1/retrieval.proto",
    "silhouette/v1/lists.proto",
    "silhouette/v1/cluster.proto",
    "silhouette/v1/raft.proto",
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=silhouette");
    let mut compiler = protox::Compiler::new(["."])?;
    compiler.include_imports(true).include_source_info(true).open_files(FILES)?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("silhouette.bin"), compiler.encode_file_descriptor_set())?;
    let grpc = cfg!(feature = "grpc");
    let generator = tonic_prost_build::configure().build_client(grpc).build_server(grpc);
    let generator = generator.boxed("RoundsExchangeResponse.event.change").boxed("WatchRoundResponse.table");
    Ok(generator.bytes(".").codec_path("crate::SmallBufferCodec").compile_fds(compiler.file_descriptor_set())?)
}
