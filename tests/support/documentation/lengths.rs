//! Caps the length of the manual, which otherwise grows with every change.
//!
//! If a page exceeds its cap, first look for a passage that users cannot act on. Raise the cap only if you find none.

use std::collections::BTreeMap;

use super::page::Page;

/// Each page below docs/, and the most words that it may have.
const PAGE_CAPS: &str = include_str!("page-caps.txt");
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
fn every_page_is_within_its_cap() {
    let entries = PAGE_CAPS.lines().map(|line| line.split_once(' ').expect("a line has a page and its cap"));
    let mut caps: BTreeMap<&str, usize> = entries.map(|(name, cap)| (name, cap.parse().expect("a number"))).collect();
    for page in manual() {
        let cap = caps.remove(page.name.as_str()).unwrap_or_default();
        assert!(words(&page) <= cap, "{} has {} words, but page-caps.txt allows {cap}", page.name, words(&page));
    }
    assert!(caps.is_empty(), "page-caps.txt lists pages that do not exist: {caps:?}");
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
