//! The part of `prost-build` 0.11 that the build script of `raft-proto` calls.
//!
//! The original runs `protoc`. This one parses with `protox` and generates with the current `prost-build`, as our own
//! messages do, so that no build needs that program. `[patch]` in the workspace's Cargo.toml puts it in place.

use std::{
    io,
    path::{Path, PathBuf},
};

/// Settings of the code generator.
#[derive(Debug, Default)]
pub struct Config(generator::Config);

impl Config {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn out_dir(&mut self, folder: impl Into<PathBuf>) -> &mut Self {
        self.0.out_dir(folder);
        self
    }

    pub fn compile_protos(&mut self, files: &[impl AsRef<Path>], includes: &[impl AsRef<Path>]) -> io::Result<()> {
        self.0.compile_fds(protox::compile(files, includes).map_err(io::Error::other)?)
    }
}
