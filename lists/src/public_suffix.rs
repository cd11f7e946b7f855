//! Recognises entries such as `co.uk`. The library's table is inlined as code, so a module of its own saves compiling it again.

/// Whether a registry offers the names below an entry to the public. Hosting services are left out, since lists block those on
/// purpose.
#[inline(never)]
pub(crate) fn is_public_suffix(entry: &[u8]) -> bool {
    !entry.contains(&b'/')
        && psl::suffix(entry).is_some_and(|suffix| suffix.typ() == Some(psl::Type::Icann) && suffix.as_bytes() == entry)
}
