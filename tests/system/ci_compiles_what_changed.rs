//! `.ci/run` lets Cargo keep a result only if its sources are the same as when it was compiled.

use std::{
    fs::{self, File},
    path::PathBuf,
    process::{Command, Output},
    time::{Duration, SystemTime},
};

use anyhow::{Result, ensure};
use silhouette_harness::{needs, needs::Need};
use silhouette_tests::documentation::page;

const SCRIPT: &str = "tests/tools/in-copy.sh";

const MANIFEST: &str = "package = { name = 'greeting', edition = '2024' }\nworkspace = {}\n";

/// A checkout of a program that prints a word. Checkouts beside each other share what CI keeps.
struct Checkout(PathBuf);

impl Checkout {
    fn new(root: PathBuf, word: &str, date: SystemTime) -> Result<Self> {
        fs::create_dir_all(root.join("tests/tools"))?;
        for file in [SCRIPT, "tests/tools/setup.sh", ".gitignore"] {
            fs::copy(page::root().join(file), root.join(file))?;
        }
        fs::write(root.join("Cargo.toml"), MANIFEST)?;
        fs::create_dir(root.join("src"))?;
        let source = root.join("src/main.rs");
        fs::write(&source, format!("fn main() {{ print!({word:?}) }}"))?;
        File::open(source)?.set_modified(date)?;
        Ok(Self(root))
    }

    /// Runs a shell command as CI runs `make`.
    fn run(&self, command: &str) -> Result<Output> {
        let mut script = Command::new("sh");
        Ok(script.args([SCRIPT, "../kept", "sh", "-c", command]).current_dir(&self.0).output()?)
    }

    /// Returns what the program prints, and whether Cargo compiled it first.
    fn run_program(&self) -> Result<(String, bool)> {
        let output = self.run("cargo run --offline --config term.quiet=false")?;
        ensure!(output.status.success(), "{output:?}");
        Ok((String::from_utf8(output.stdout)?, String::from_utf8(output.stderr)?.contains("Compiling")))
    }
}

#[test]
fn content_decides_and_not_the_date_or_the_folder() -> Result<()> {
    needs!(Need::Linux, Need::Program("rsync"));
    let folder = tempfile::tempdir()?;
    let (past, future) = (SystemTime::UNIX_EPOCH, SystemTime::now() + Duration::from_hours(1));
    let clones = [("one", past, true), ("one", future, false), ("two", past, true), ("one", past, true)];
    for (number, (word, date, compiles)) in clones.into_iter().enumerate() {
        let checkout = Checkout::new(folder.path().join(format!("clone {number}")), word, date)?;
        assert_eq!(checkout.run_program()?, (word.to_owned(), compiles), "clone {number}");
    }
    Ok(())
}

#[test]
fn a_failed_run_fails_and_leaves_nothing_for_the_next_one() -> Result<()> {
    needs!(Need::Linux, Need::Program("rsync"));
    let folder = tempfile::tempdir()?;
    let checkout = Checkout::new(folder.path().join("clone"), "one", SystemTime::UNIX_EPOCH)?;
    let failed = checkout.run("sed -i s/one/two/ src/main.rs && cargo run --offline && mkdir dist added && exit 7")?;
    assert_eq!((failed.status.code(), failed.stdout.as_slice()), (Some(7), b"two".as_slice()));

    assert_eq!(checkout.run_program()?, ("one".to_owned(), true));
    assert_eq!(checkout.run("ls")?.stdout, b"Cargo.toml\nsrc\ntests\n");
    Ok(())
}
