//! A node moves old keys into slots and encrypts old encodings, and loses nothing if it is killed meanwhile.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{
    configuration::Configuration,
    keys::{SLOTS, keys_in},
    needs,
    needs::Need,
    power::SyncCountdown,
    waiting::eventually,
};
use silhouette_tests::system::search::files;

use super::{Opened, UNPACKER, format_1_continues, format_3_continues};

/// The first bytes of an encrypted encoding or hint.
const ENCRYPTED: &[u8] = b"SILHENC1";

/// The files that hold one key each, relative to the data directory.
pub(crate) fn key_files(data: &Path) -> Result<Vec<PathBuf>> {
    let all = files(&data.join("keys"))?;
    let relative = all.iter().filter_map(|file| file.strip_prefix(data).ok());
    Ok(relative.filter(|file| *file != Path::new(SLOTS)).map(Path::to_owned).collect())
}

/// Checks that a data directory has neither key files, nor encodings or hints in plaintext.
pub(super) fn is_converted(data: &Path) -> Result<()> {
    let keys = key_files(data)?;
    ensure!(keys.is_empty(), "{} has the key files {keys:?}", data.display());
    for file in files(&data.join("encodings"))? {
        let content = match fs::read(&file) {
            // The node has just renamed or removed it.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            content => content?,
        };
        // A file is empty while the node begins to write it.
        ensure!(content.is_empty() || content.starts_with(ENCRYPTED), "{} is in plaintext", file.display());
    }
    Ok(())
}

/// Waits for that.
pub(crate) async fn converted(data: &Path) -> Result<()> {
    eventually("a node has converted its files", async || is_converted(data)).await
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The node starts, and converts its files.
    Files,
    /// Its peers start, and the leader raises the cluster's version.
    Raise,
}

/// An archive whose first node can be stopped before any of its syncs.
struct Conversion {
    opened: Opened,
    /// The keys and the files of encodings with which that node began.
    keys: BTreeMap<String, Vec<u8>>,
    encodings: Vec<PathBuf>,
}

impl Conversion {
    async fn of(archive: &str, configuration: Configuration, countdown: &SyncCountdown) -> Result<Self> {
        // The regular test of the disk would add syncs that do not belong to the conversion.
        let configuration = configuration.time("readiness.disk_interval", Duration::from_mins(10));
        let mut opened = Opened::unpack(archive, configuration).await?;
        let node = opened.cluster.node_mut(0);
        let counted = countdown.attach(Configuration::defaults());
        let variables = counted.environment().iter().map(|(name, value)| format!("{name}={value}"));
        node.launch_with(["env".to_owned()].into_iter().chain(variables).collect());
        ensure!(is_converted(node.data()).is_err(), "{archive} has nothing to convert");
        let (keys, encodings) = (keys_in(node.data())?, files(&node.data().join("encodings"))?);
        Ok(Self { opened, keys, encodings })
    }

    /// Runs the node without its peers, which could otherwise replace what it has lost.
    async fn convert_alone(&mut self) -> Result<()> {
        let node = self.opened.cluster.node_mut(0);
        node.start().await?;
        converted(node.data()).await
    }

    /// Lets the node make this many syncs in a stage, and then kills all nodes. Returns whether that has cut the stage short.
    async fn kill_after(&mut self, countdown: &SyncCountdown, syncs: u64, stage: Stage) -> Result<bool> {
        if stage == Stage::Raise {
            self.convert_alone().await?;
        }
        countdown.allow(syncs)?;
        let work = async {
            match stage {
                Stage::Files => self.convert_alone().await,
                Stage::Raise => self.opened.start().await,
            }
        };
        tokio::select! {
            outcome = work => outcome?,
            outcome = countdown.run_out() => outcome?,
        }
        self.opened.cluster.kill_all();
        countdown.cancel()
    }

    /// Lets the node finish, checks that it has lost no key and no file, and starts its peers.
    async fn finish(mut self) -> Result<Opened> {
        self.convert_alone().await?;
        let keys = keys_in(self.opened.cluster.node(0).data())?;
        for (name, key) in &self.keys {
            ensure!(keys.get(name) == Some(key), "the key {name} is lost");
        }
        for file in &self.encodings {
            ensure!(file.is_file(), "{} is lost", file.display());
        }
        // To serve its rounds, the node decrypts their files and checks the digests.
        self.opened.start().await?;
        let damages = self.opened.cluster.node(0).metric_with("silhouette_encoding_damages_total", &[]).await?;
        ensure!(damages < 1.0, "the node has found damage");
        Ok(self.opened)
    }
}

/// Kills a node at its first sync, at the second of its next start, and so on until it has converted its files. The countdown
/// must outlive the node.
async fn killed_again_and_again(archive: &str, countdown: &SyncCountdown) -> Result<Opened> {
    let (mut conversion, mut syncs) = (Conversion::of(archive, Configuration::short_times(), countdown).await?, 0);
    while conversion.kill_after(countdown, syncs, Stage::Files).await? {
        syncs += 1;
    }
    ensure!(syncs > 0, "no sync was counted");
    conversion.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn format_1_loses_nothing_if_its_conversion_is_killed_again_and_again() -> Result<()> {
    needs!(UNPACKER, Need::Linux, Need::Program("cc"));
    let countdown = SyncCountdown::new()?;
    format_1_continues(killed_again_and_again("format-1.tar.xz", &countdown).await?).await
}

#[tokio::test(flavor = "multi_thread")]
async fn format_3_loses_nothing_if_its_conversion_is_killed_again_and_again() -> Result<()> {
    needs!(UNPACKER, Need::Linux, Need::Program("cc"));
    let countdown = SyncCountdown::new()?;
    format_3_continues(killed_again_and_again("format-3.tar.xz", &countdown).await?).await
}

/// These run in a network of their own, so that they do not keep the archives' ports from other tests for minutes.
mod long {
    use silhouette_harness::isolation::isolated;

    use super::*;

    /// Unpacks the archive anew for each sync.
    async fn sweep(archive: &str, stage: Stage) -> Result<()> {
        let countdown = SyncCountdown::new()?;
        for syncs in 0.. {
            let attempt = async {
                let mut conversion = Conversion::of(archive, Configuration::quick_elections(), &countdown).await?;
                let is_cut_short = conversion.kill_after(&countdown, syncs, stage).await?;
                conversion.finish().await?.passed().await?;
                anyhow::Ok(is_cut_short)
            };
            if !attempt.await.with_context(|| format!("killed after {syncs} syncs"))? {
                ensure!(syncs > 0, "no sync was counted");
                println!("{archive}, {stage:?}: killed before each of {syncs} syncs");
                break;
            }
        }
        Ok(())
    }

    #[test]
    fn the_conversion_of_format_1_may_be_killed_before_any_sync() -> Result<()> {
        needs!(UNPACKER, Need::Program("cc"));
        isolated(async || sweep("format-1.tar.xz", Stage::Files).await)
    }

    #[test]
    fn the_conversion_of_format_3_may_be_killed_before_any_sync() -> Result<()> {
        needs!(UNPACKER, Need::Program("cc"));
        isolated(async || sweep("format-3.tar.xz", Stage::Files).await)
    }

    #[test]
    fn the_raise_of_the_version_may_be_killed_before_any_sync() -> Result<()> {
        needs!(UNPACKER, Need::Program("cc"));
        isolated(async || sweep("format-1.tar.xz", Stage::Raise).await)
    }
}
