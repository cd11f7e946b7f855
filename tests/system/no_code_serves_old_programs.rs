//! No code exists only so that the programs of old releases run, and one gate checks the cluster's version.
//!
//! Like `tidy.zig` in `TigerBeetle`, this reads the product's source. What stored data needs belongs in a `migration` module,
//! which may name any release.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Result, ensure};
use regex::Regex;

/// The only files outside `migration` modules that may use `MINIMUM_VERSION`. The node's one gate is `State::awaits_upgrade`.
const GATES: &[&str] = &[
    "proto/src/lib.rs",
    "proto/src/version.rs",
    // These raise the version, create clusters and members at it, and report a raise that is held up.
    "server/src/client_api/cluster/version.rs",
    "server/src/client_api/validate/cluster.rs",
    "server/src/consensus/starting.rs",
    "cli/silhouettectl/src/cluster/status/findings/cluster.rs",
    // These refuse old nodes.
    "client/src/client.rs",
    "client/src/cluster/create.rs",
    "client/src/network.rs",
];

/// Lines with these texts name an old release, but cannot change: they are part of stored data.
const FROZEN: &[&str] = &["silhouette 0.4 salt of a plain round", "not damaged, but written by silhouette 0.2"];

const EXTENSIONS: [&str; 5] = ["rs", "proto", "ts", "py", "pyi"];

/// Folders and modules that are not the product's source, or that may know old releases.
const SKIPPED: [&str; 9] =
    ["tests", "bench", "benches", "migration", "target", "build", "dist", "node_modules", "venv"];

/// Finds code that knows old programs.
struct Rules {
    /// Any of 0.1 to 0.8 after a word that makes it a release, even across a line break, or before "or later" and the like.
    release: Regex,
    /// A number that is a measurement or a share, though such a word precedes it.
    quantity: Regex,
    /// A comparison of a version with any number but 0, which stands for an absent one.
    comparison: Regex,
}

impl Rules {
    fn new() -> Result<Self> {
        const WORD: &str = r"\b(silhouette[a-z-]*|releases?|versions?|of|before|since|until|than|up to)";
        const GAP: &str = r#"[\s/!*#`"\\:]+"#;
        const OLD: &str = r"\b0\.[1-8]\b";
        const VERSION: &str = r"(\b|\bcluster_?|\bencoding_?)version\b(\(\))?";
        const OPERATOR: &str = r" (<|<=|>|>=|===?|!==?) ";
        Ok(Self {
            release: Regex::new(&format!("(?i){WORD}{GAP}{OLD}|{OLD} (or|and) (later|newer|earlier|older)"))?,
            quantity: Regex::new(&format!(r"(?i)epsilon|probabilit|{OLD} ?(%|([mµ]?s|seconds?|[KMG]i?B|times)\b)"))?,
            comparison: Regex::new(&format!(r"(?i){VERSION}{OPERATOR}[1-9]|\b[1-9]\d*{OPERATOR}[\w.()]*{VERSION}"))?,
        })
    }

    /// The number of each offending line, with the reason.
    fn offences(&self, source: &str, is_gate: bool) -> Vec<(usize, &'static str)> {
        // Unit tests come last in a file.
        let source = source.split("#[cfg(test)]\nmod tests {").next().unwrap_or(source);
        let lines: Vec<_> = source.lines().collect();
        let mut found = Vec::new();
        for mention in self.release.find_iter(source) {
            let index = source[..mention.end()].matches('\n').count();
            if !self.quantity.is_match(lines[index]) && !FROZEN.iter().any(|text| lines[index].contains(text)) {
                found.push((index + 1, "mentions a release before the last one"));
            }
        }
        for (number, line) in (1..).zip(lines) {
            if self.comparison.is_match(line) {
                found.push((number, "compares a version with a number"));
            }
            if !is_gate && line.contains("MINIMUM_VERSION") {
                found.push((number, "uses MINIMUM_VERSION outside the gate"));
            }
        }
        found
    }
}

/// Adds the product's source files in this folder and below.
fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let path = entry.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        if name.starts_with('.') || SKIPPED.contains(&&*name) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            collect(&path, files)?;
        } else if EXTENSIONS.iter().any(|extension| path.extension() == Some(extension.as_ref())) {
            files.push(path);
        }
    }
    Ok(())
}

#[test]
fn the_source_knows_no_old_release_and_has_one_gate() -> Result<()> {
    let (root, rules) = (Path::new(env!("CARGO_MANIFEST_DIR")).join(".."), Rules::new()?);
    let (mut files, mut report) = (Vec::new(), Vec::new());
    collect(&root, &mut files)?;
    for gate in GATES {
        ensure!(files.contains(&root.join(gate)), "the search has not found {gate}");
    }
    files.sort();
    for file in &files {
        let name = file.strip_prefix(&root)?;
        let offences = rules.offences(&fs::read_to_string(file)?, GATES.iter().any(|gate| name == Path::new(gate)));
        report.extend(offences.into_iter().map(|(line, reason)| format!("{}:{line} {reason}", name.display())));
    }
    ensure!(report.is_empty(), "delete this code, or move it into a `migration` module:\n{}", report.join("\n"));
    Ok(())
}

#[test]
fn the_rules_tell_old_releases_from_other_numbers() -> Result<()> {
    let rules = Rules::new()?;
    for offending in [
        "// Silhouette 0.1 does not send it.",
        "/// A mirror of 0.5 would wait.",
        "\"install 0.3 or later\"",
        "image: silhouette:0.8.0",
        "if state.version() >= 5 {",
        "if (clusterVersion < 7) {",
        "4 <= round.cluster_version",
        "version < MINIMUM_VERSION",
    ] {
        assert_eq!(rules.offences(offending, false).len(), 1, "{offending}");
    }
    assert_eq!(rules.offences("fn f() {}\n/// As in version\n/// 0.2.", false)[0].0, 3);
    for harmless in [
        "/// A pause of 0.5 s.",
        "/// An epsilon of 0.1 protects well.",
        "/// The roots of 0.6375.",
        "const SHARE: f64 = 0.5;",
        "// Nodes of 0.9 send none, unlike those of version 0.10.",
        "if request.version == 0 {",
        "if ip_version == 4 {",
        "#[cfg(test)]\nmod tests {\n// Silhouette 0.1",
    ] {
        assert_eq!(rules.offences(harmless, false), [], "{harmless}");
    }
    assert_eq!(rules.offences("version < MINIMUM_VERSION", true), []);
    Ok(())
}
