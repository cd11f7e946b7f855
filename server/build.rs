//! Refuses to build a server whose acknowledged writes could stay in the disk's cache.
//!
//! On macOS, `RocksDB` empties that cache only if it is compiled with a flag that librocksdb-sys does not set. A clone sets
//! it in `.cargo/config.toml`, but Cargo ignores that file for `cargo install --git` and for Git dependencies.

use std::env;

const FLAG: &str = "-DHAVE_FULLFSYNC";

fn main() {
    let variable = |name: &str| {
        println!("cargo::rerun-if-env-changed={name}");
        env::var(name).unwrap_or_default()
    };
    let target = variable("TARGET");
    if !target.contains("-apple-") {
        return;
    }
    // The `cc` crate passes all of these to the compiler.
    let names = [format!("CXXFLAGS_{}", target.replace('-', "_")), format!("CXXFLAGS_{target}"), "CXXFLAGS".to_owned()];
    if !names.map(|name| variable(&name)).iter().any(|flags| flags.split_whitespace().any(|flag| flag == FLAG)) {
        println!(
            "cargo::error=on macOS, RocksDB must be compiled with {FLAG}, or a power cut can lose acknowledged writes; \
             set CXXFLAGS={FLAG} and repeat the command, or build in a clone of the repository"
        );
    }
}
