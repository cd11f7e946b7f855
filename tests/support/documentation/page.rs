//! The pages: README.md and docs/*.md, as they are when the test runs.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};

use super::blocks::{Block, blocks};

#[derive(Debug, Clone)]
pub struct Page {
    pub path: PathBuf,
    /// Its path from the checkout's folder, such as `docs/api.md`.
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
        let mut paths = Vec::new();
        for entry in fs::read_dir(root().join(folder)).with_context(|| format!("cannot list {folder}/"))? {
            let path = entry.with_context(|| format!("cannot list {folder}/"))?.path();
            if path.extension().is_some_and(|extension| extension == "md") {
                paths.push(path);
            }
        }
        paths.sort();
        paths.into_iter().map(Self::read).collect()
    }

    fn read(path: PathBuf) -> Result<Self> {
        let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        let name = path.strip_prefix(root()).unwrap_or(&path).to_string_lossy().into_owned();
        Ok(Self { path, name, text })
    }

    pub fn blocks(&self) -> Result<Vec<Block>> {
        blocks(&self.text).with_context(|| format!("in {}", self.name))
    }
}
