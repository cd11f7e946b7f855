//! Makes syncs do nothing in this crate's unit tests, so that a slow disk cannot let an election timeout expire.
//!
//! These functions take the place of the C library's, for the database too. No unit test can tell the difference, since the system's cache
//! outlives a member. The system tests check real syncs and their order, with power cuts.

#![expect(unsafe_code, reason = "the linker must find these functions under the names of the C library")]

use std::ffi::c_int;

#[unsafe(no_mangle)]
extern "C" fn fsync(_file: c_int) -> c_int {
    0
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(_file: c_int) -> c_int {
    0
}
