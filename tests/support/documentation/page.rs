//! The pages: README.md and those below docs/, as they are when the test runs.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};

use super::blocks::{Block, blocks};

#[derive(Debug, Clone)]
pub struct Page {
    pub path: PathBuf,
    /// Its path from the checkout's folder, such as `docs/privacy.md`.
    pub name: String,
    pub text: String,
}

pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap_or(Path::new("."))
}

impl Page {
    /// All pages, by name.
    pub fn all() -> Result<Vec<Self>> {
        let mut pages = Self::of_folder("docs")?;
        pages.insert(0, Self::read(root().join("README.md"))?);
        Ok(pages)
    }

    /// Sessions that are too long for a page, but are run like one.
    pub fn sessions() -> Result<Vec<Self>> {
        Self::of_folder("tests/documentation/sessions")
    }

    fn of_folder(folder: &str) -> Result<Vec<Self>> {
        let mut pages = Vec::new();
        for entry in fs::read_dir(root().join(folder)).with_context(|| format!("cannot list {folder}/"))? {
            let entry = entry.with_context(|| format!("cannot list {folder}/"))?;
            if entry.path().is_dir() {
                pages.extend(Self::of_folder(&format!("{folder}/{}", entry.file_name().display()))?);
            } else if entry.path().extension().is_some_and(|extension| extension == "md") {
                pages.push(Self::read(entry.path())?);
            }
        }
        pages.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(pages)
    }

    pub fn read(path: PathBuf) -> Result<Self> {
        let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        let name = path.strip_prefix(root()).unwrap_or(&path).to_string_lossy().into_owned();
        Ok(Self { path, name, text })
    }

    /// The page with this path from the checkout's folder.
    pub fn named(name: &str) -> Result<Self> {
        Self::read(root().join(name))
    }

    /// The blocks between a heading and the next heading of any level.
    pub fn blocks_under(&self, heading: &str) -> Result<Vec<Block>> {
        let found = self.text.split_once(&format!("## {heading}\n"));
        let (_, rest) = found.with_context(|| format!("{} has no heading {heading:?}", self.name))?;
        blocks(rest.split("\n##").next().unwrap_or(rest)).with_context(|| format!("in {}", self.name))
    }

    pub fn blocks(&self) -> Result<Vec<Block>> {
        blocks(&self.text).with_context(|| format!("in {}", self.name))
    }
}
