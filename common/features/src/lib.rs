//! Has no code: its Cargo.toml is what counts.
//!
//! Cargo turns on only those features of a dependency that the selected packages ask for, and compiles it again, with
//! everything above it, for each new set. Our programs depend on this crate, so that `make demo`, `make test` and
//! `cargo test -p CRATE` all ask for the same. Libraries do so only for their tests, which spares their users.
//! `tests/tools/check-features.py` says what is missing here.
