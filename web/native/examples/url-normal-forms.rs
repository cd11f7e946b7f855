//! Prints the normal forms that the Rust client gives to URLs, which `web/tests/urls.test.ts` compares with Chromium's.
//!
//! Each URL of the input ends with the byte 0xff, which UTF-8 never has. It gives a line in hexadecimal, which is empty if the
//! URL is invalid.

use std::io::{self, BufRead as _, Write as _};

use silhouette_lists::KeyKind;

fn main() -> io::Result<()> {
    let mut output = io::stdout().lock();
    for typed in io::stdin().lock().split(0xff) {
        for byte in &*KeyKind::Url.normal_form(&typed?).unwrap_or_default() {
            write!(output, "{byte:02x}")?;
        }
        writeln!(output)?;
    }
    Ok(())
}
