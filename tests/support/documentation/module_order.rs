//! The server's modules depend on each other in the order that the page on the architecture gives.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use regex::Regex;

use super::page::root;

/// A regular expression that is compiled only once, which takes longer than searching a file.
macro_rules! regex {
    ($pattern:literal) => {{
        static REGEX: LazyLock<Regex> = LazyLock::new(|| Regex::new($pattern).expect("it is valid"));
        &*REGEX
    }};
}

/// The files of a module, which is named by its path without an extension, apart from those that only tests use.
fn files_of(module: &Path) -> Vec<PathBuf> {
    let file = module.with_extension("rs");
    let source = fs::read_to_string(&file).expect("a module has a file");
    let declaration = regex!(r"(?m)^(#\[cfg\(test\)\]\n)?(?:pub\S* )?mod (\w+);");
    let children = declaration.captures_iter(&source).filter(|child| child.get(1).is_none());
    children.flat_map(|child| files_of(&module.join(&child[2]))).chain([file]).collect()
}

/// The modules that a file names after `crate::`, outside of its comments and tests.
fn dependencies(source: &str) -> BTreeSet<String> {
    let code = regex!(r"(?s)#\[cfg\(test\)\]\nmod \w+ \{.*|//[^\n]*").replace_all(source, "");
    let mut found: BTreeSet<_> = regex!(r"crate::(\w+)").captures_iter(&code).map(|path| path[1].to_owned()).collect();
    let innermost = regex!(r"\{[^{}]*\}");
    for list in regex!(r"use crate::\{([^;]*)\};").captures_iter(&code) {
        let mut list = list[1].to_owned();
        while innermost.is_match(&list) {
            list = innermost.replace_all(&list, "").into_owned();
        }
        found.extend(list.split(',').filter_map(|path| path.trim().split("::").next()).map(str::to_owned));
    }
    found
}

#[test]
fn nested_imports_count_by_their_first_module() {
    let source = "use crate::{a::{b, c::{D}}, e::F};\n// crate::g\nfn f() { crate::h::i() }";
    assert_eq!(dependencies(source), ["a", "e", "h"].map(str::to_owned).into());
}

#[test]
fn each_module_of_the_server_uses_only_those_above_it_in_the_table() {
    let page = fs::read_to_string(root().join("docs/internals/architecture.md")).expect("the page can be read");
    let row = regex!(r"(?m)^\| \[(\w+)\]\(\.\./\.\./server/src/\w+\.rs");
    let (_, table) = page.split_once("| module |").expect("the page has the table");
    let order: Vec<_> = row.captures_iter(table).map(|row| row[1].to_owned()).collect();
    let source = root().join("server/src");
    let library = fs::read_to_string(source.join("lib.rs")).expect("lib.rs can be read");
    let declared = library.lines().filter_map(|line| line.strip_suffix(';')?.split_once("mod ")).map(|(_, name)| name);
    assert_eq!(declared.collect::<BTreeSet<_>>(), order.iter().map(String::as_str).collect());
    for (place, module) in order.iter().enumerate() {
        for file in files_of(&source.join(module)) {
            let used = dependencies(&fs::read_to_string(&file).expect("a module has a file"));
            let later: Vec<_> = order[place + 1..].iter().filter(|later| used.contains(*later)).collect();
            assert!(later.is_empty(), "{} uses {later:?}", file.display());
        }
    }
}
