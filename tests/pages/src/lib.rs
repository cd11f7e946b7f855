//! Checks the files and parts of pages that are generated from the code.
//!
//! A test whose name contains `generated_page` compares one of them with what the code says. `make docs` runs these tests
//! with `SILHOUETTE_WRITE_DOCS=1`, and they write it instead.

mod help;

use std::{
    env, fs,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

pub use help::check_help;

const WRITE: &str = "SILHOUETTE_WRITE_DOCS";

/// Tests run in parallel, and one page may have several parts.
static PAGES: Mutex<()> = Mutex::new(());

/// Compares a file, by its path in the repository, with `text`.
///
/// # Panics
/// If the file differs, or cannot be written.
pub fn check(file: &str, text: &str) {
    let path = path(file);
    if env::var_os(WRITE).is_some() {
        fs::write(&path, text).expect("the file can be written");
        return;
    }
    let old = fs::read_to_string(&path).unwrap_or_default();
    if old != text {
        let line = old.lines().zip(text.lines()).take_while(|(old, new)| old == new).count();
        let [old, new] = [&old[..], text].map(|text| text.lines().nth(line).unwrap_or("(end)"));
        panic!("{file} is out of date, run `make docs`; line {} is\n{old}\nand should be\n{new}", line + 1);
    }
}

/// Compares the part of a page between `<!-- generated: NAME -->` and `<!-- end: NAME -->` with `text`.
///
/// # Panics
/// If the part differs, or the page has no such part.
pub fn check_part(file: &str, name: &str, text: &str) {
    let _held = PAGES.lock().unwrap_or_else(PoisonError::into_inner);
    let page = fs::read_to_string(path(file)).expect("the page can be read");
    check(file, &with_part(&page, name, text).expect("the page has a place for the part"));
}

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

/// The page with the part replaced; `None` if it has no such part.
fn with_part(page: &str, name: &str, text: &str) -> Option<String> {
    let (begin, end) = (format!("<!-- generated: {name} -->\n"), format!("<!-- end: {name} -->"));
    let (before, rest) = page.split_once(&begin)?;
    let (_, after) = rest.split_once(&end)?;
    Some(format!("{before}{begin}{text}{end}{after}"))
}

#[test]
fn only_the_part_is_replaced() {
    let page = "a\n<!-- generated: x -->\nold\n<!-- end: x -->\nb\n";
    assert_eq!(with_part(page, "x", "new\n").as_deref(), Some("a\n<!-- generated: x -->\nnew\n<!-- end: x -->\nb\n"));
    assert_eq!(with_part(page, "y", "new\n"), None);
}
