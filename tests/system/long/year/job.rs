//! The scheduled command that publishes the list, and the ways to set it up wrongly.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::lists::{PublicKey, SigningKey};
use silhouette_harness::{
    cluster::Cluster,
    control::{Control, Outcome},
};

use super::{
    SERIES,
    feed::{Answer, Feed},
};

/// How the lists are published.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Pairs,
    SignedParts,
}

/// `silhouettectl series publish`, with its settings.
#[derive(Clone)]
pub(super) struct Job {
    control: Control,
    flags: Vec<String>,
    key_file: Option<String>,
    public_key: Option<PublicKey>,
}

impl Job {
    pub(super) fn new(cluster: &Cluster, form: Form) -> Result<Self> {
        let control = cluster.control();
        let job = Self { control, flags: Vec::new(), key_file: None, public_key: None };
        if form == Form::Pairs {
            return Ok(job);
        }
        let (file, public_key) = create_key(&cluster.folder().join("right.key"))?;
        // Short fingerprints make a list cheaper to encode. A false hit still takes billions of lists.
        let job = job.with("--keys=text").with("--column=1,2").with("--fingerprint-bytes=5");
        Ok(Self { key_file: Some(file), public_key: Some(public_key), ..job })
    }

    /// The key that readers have, if the lists are signed.
    pub(super) const fn public_key(&self) -> Option<PublicKey> {
        self.public_key
    }

    pub(super) fn with(mut self, flag: &str) -> Self {
        self.flags.push(flag.to_owned());
        self
    }

    /// The same job with a new signing key, which it keeps in this folder.
    pub(super) fn with_wrong_key(self, folder: &Path) -> Result<Self> {
        Ok(Self { key_file: Some(create_key(&folder.join("wrong.key"))?.0), ..self })
    }

    /// The same job with a new signing key, and with a `--public-key` that confirms it.
    pub(super) fn with_confirmed_wrong_key(self, folder: &Path) -> Result<Self> {
        let (file, public_key) = create_key(&folder.join("wrong.key"))?;
        Ok(Self { key_file: Some(file), public_key: Some(public_key), ..self })
    }

    /// The same job without `--public-key`.
    pub(super) fn unpinned(self) -> Self {
        Self { public_key: None, ..self }
    }

    /// The same job on a machine whose clock is off by this much, such as `+30d`.
    pub(super) fn with_clock(self, offset: &str) -> Result<Self> {
        // Only faketime knows where its library is.
        let library = Command::new("faketime").args(["-m", "-f", "+0", "printenv", "LD_PRELOAD"]).output();
        let library = library.context("cannot run faketime")?;
        ensure!(library.status.success(), "faketime failed: {library:?}");
        let control = self.control.with_variable("LD_PRELOAD", str::from_utf8(&library.stdout)?.trim());
        let control = control.with_variable("FAKETIME", offset).with_variable("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        Ok(Self { control, ..self })
    }

    /// Runs it once, with a feed that gives this answer. Dropping the future kills the process.
    pub(super) async fn run(&self, answer: Answer) -> Result<Outcome> {
        self.run_with(&Feed::serve(answer).await?).await
    }

    pub(super) async fn run_with(&self, feed: &Feed) -> Result<Outcome> {
        let key_file = self.key_file.as_ref().map(|file| format!("--sign-with={file}"));
        let public_key = self.public_key.map(|key| format!("--public-key={key}"));
        let mut arguments = vec!["series", "publish", SERIES, "--from", &feed.url];
        arguments.extend(self.flags.iter().chain(&key_file).chain(&public_key).map(String::as_str));
        self.control.run(&arguments).await
    }
}

fn create_key(file: &Path) -> Result<(String, PublicKey)> {
    let key = SigningKey::generate()?;
    fs::write(file, key.to_pem().as_bytes())?;
    Ok((file.display().to_string(), key.public_key()))
}
