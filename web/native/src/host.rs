//! What the module imports; `web/src/native.ts` is the other side.

#![expect(unsafe_code, reason = "randomness and the parser of URLs come from the host")]

/// More than any valid key needs: a name has at most 253 bytes, and perhaps a final dot.
const MAX_HOST_BYTES: usize = 256;

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    /// Fills this memory with random bytes, or throws an exception, which ends the step.
    fn fill_randomly(address: *mut u8, length: usize);

    /// Writes the host of a URL, and returns its length; 0 if the URL is invalid or the host does not fit.
    fn parse_host(url: *const u8, url_length: usize, host: *mut u8, capacity: usize) -> usize;
}

/// The host of a URL according to the browser, which saves the 107 KB of the crate `url`.
pub(crate) fn host_of(url: &str) -> Option<String> {
    let mut host = vec![0; MAX_HOST_BYTES];
    // SAFETY: the host reads only the URL, and writes only within the capacity.
    let length = unsafe { parse_host(url.as_ptr(), url.len(), host.as_mut_ptr(), host.len()) };
    host.truncate(length);
    String::from_utf8(host).ok().filter(|host| !host.is_empty())
}

/// The source of randomness for the crate `getrandom`, as chosen in `.cargo/config.toml`.
#[unsafe(no_mangle)]
#[expect(clippy::unnecessary_wraps, reason = "getrandom prescribes the signature")]
unsafe extern "Rust" fn __getrandom_v03_custom(address: *mut u8, length: usize) -> Result<(), getrandom::Error> {
    // SAFETY: getrandom passes memory that may be written, and the host writes nothing else.
    unsafe { fill_randomly(address, length) };
    Ok(())
}
