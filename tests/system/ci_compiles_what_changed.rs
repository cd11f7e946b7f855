//! `.ci/run` lets Cargo keep a result only if its sources are the same as when it was compiled.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, SystemTime},
};

use anyhow::{Result, ensure};
use silhouette_harness::{needs, needs::Need};
use tempfile::TempDir;

const SCRIPT: &str = "tests/tools/date-by-content.py";

/// Stands in for Cargo: like it, this builds if the source is newer than the result.
const BUILD: &str = r#"
    result=$CARGO_TARGET_DIR/result
    if [ ! -e "$result" ] || [ source -nt "$result" ]; then cp source "$result"; echo compiled; fi
"#;

/// A checkout with one source file, and its target directory.
struct Checkout {
    root: PathBuf,
    target: PathBuf,
    _folder: TempDir,
}

impl Checkout {
    /// After a first successful run.
    fn compiled() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let checkout =
            Self { root: folder.path().join("checkout"), target: folder.path().join("target"), _folder: folder };
        fs::create_dir_all(checkout.root.join("tests/tools"))?;
        fs::copy(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(SCRIPT), checkout.root.join(SCRIPT))?;
        checkout.write("first", SystemTime::now())?;
        ensure!(checkout.compiles()?, "there was no result");
        Ok(checkout)
    }

    fn write(&self, content: &str, date: SystemTime) -> Result<()> {
        let source = self.root.join("source");
        fs::write(&source, content)?;
        Ok(File::open(source)?.set_modified(date)?)
    }

    /// Runs a shell command as CI runs `make`, and returns its output.
    fn run(&self, command: &str, succeeds: bool) -> Result<String> {
        let mut script = Command::new("python3");
        script.args([SCRIPT, "bash", "-c", command]).current_dir(&self.root).env("CARGO_TARGET_DIR", &self.target);
        let output = script.output()?;
        ensure!(output.status.success() == succeeds, "{output:?}");
        Ok(String::from_utf8(output.stdout)?)
    }

    fn compiles(&self) -> Result<bool> {
        Ok(self.run(BUILD, true)?.contains("compiled"))
    }
}

#[test]
fn content_decides_and_not_the_date() -> Result<()> {
    needs!(Need::Linux);
    let checkout = Checkout::compiled()?;
    let later = SystemTime::now() + Duration::from_hours(1);
    checkout.write("first", later)?;
    ensure!(!checkout.compiles()?, "the same content was compiled again");
    ensure!(fs::metadata(checkout.root.join("source"))?.modified()? == later, "the date was not restored");
    for content in ["second", "first"] {
        checkout.write(content, SystemTime::UNIX_EPOCH)?;
        ensure!(checkout.compiles()?, "{content} was not compiled");
    }
    Ok(())
}

#[test]
fn a_result_of_another_build_is_replaced() -> Result<()> {
    needs!(Need::Linux);
    let checkout = Checkout::compiled()?;
    // The file system's own clock may not have ticked since the run.
    File::open(checkout.target.join("result"))?.set_modified(SystemTime::now())?;
    ensure!(checkout.compiles()?, "it was kept");
    Ok(())
}

#[test]
fn an_edit_during_a_run_is_not_trusted_afterwards() -> Result<()> {
    needs!(Need::Linux);
    let checkout = Checkout::compiled()?;
    checkout.run(r#"echo edited | tee source >"$CARGO_TARGET_DIR/result""#, true)?;
    checkout.write("first", SystemTime::UNIX_EPOCH)?;
    ensure!(checkout.compiles()?, "the result of the edit was kept");
    Ok(())
}

#[test]
fn everything_is_compiled_after_a_failure_and_in_another_folder() -> Result<()> {
    needs!(Need::Linux);
    let mut checkout = Checkout::compiled()?;
    checkout.run("false", false)?;
    ensure!(checkout.compiles()?, "a result of a failed run was kept");
    let moved = checkout.root.with_file_name("moved");
    fs::rename(&checkout.root, &moved)?;
    checkout.root = moved;
    ensure!(checkout.compiles()?, "a result with the old path was kept");
    Ok(())
}
