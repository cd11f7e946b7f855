//! Caps the length of the manual, which otherwise grows with every change.
//!
//! If it exceeds its cap, first look for a passage that users cannot act on. Raise the cap only if you find none.

use super::page::Page;

const MAX_MANUAL_WORDS: usize = 102_000;
const MAX_CHANGELOG_WORDS: usize = 1_500;
const MAX_README_LINES: usize = 165;

/// Counts as `wc -w` does, so tables and examples count too.
fn words(page: &Page) -> usize {
    page.text.split_whitespace().count()
}

fn manual() -> Vec<Page> {
    Page::all().expect("the pages can be read").into_iter().filter(|page| page.name.starts_with("docs/")).collect()
}

#[test]
fn the_whole_manual_is_within_its_cap() {
    let total: usize = manual().iter().map(words).sum();
    assert!(total <= MAX_MANUAL_WORDS, "the manual has {total} words");
}

#[test]
fn the_readme_and_the_changelog_are_within_their_caps() {
    let lines = Page::named("README.md").expect("the README can be read").text.lines().count();
    assert!(lines <= MAX_README_LINES, "the README has {lines} lines");
    let words = words(&Page::named("CHANGELOG.md").expect("the changelog can be read"));
    assert!(words <= MAX_CHANGELOG_WORDS, "the changelog has {words} words");
}
