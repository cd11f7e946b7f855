//! Has no code: its Cargo.toml is what counts, which cargo-hakari writes (`make features`).
//!
//! Cargo turns on only those features of a dependency that the selected packages ask for, and compiles it again, with
//! everything above it, for each new set. Our binaries depend on this crate, so that `make demo`, `make test` and
//! `cargo test -p CRATE` all ask for the same. Releases leave it out, with `--no-default-features`. Libraries depend on it
//! only for their tests.
//!
//! A binary imports it as `_`, or Cargo would report the dependency as unused.
