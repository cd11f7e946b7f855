//! Publishes generated lines as a signed list, through a pipe to the real command, and measures what that costs.

use std::{
    fs,
    ops::Range,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use prost::Message as _;
use silhouette_client::{
    Client, Series,
    lists::{KeyKind, List, ListBuilder, PublicKey, SigningKey},
};
use silhouette_harness::{cluster::Cluster, control::Outcome, waiting::within, wire::Wire};
use silhouette_lookup::Description;
use silhouette_pir::Plan;
use silhouette_proto::v1::{self, get_shape_request::Round};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    process::{ChildStderr, ChildStdin},
    time::sleep,
};

use crate::usage::{cpu_seconds, folder_bytes, peak_memory_bytes, unnamed_file_bytes};

/// The name of the series.
pub(crate) const SERIES: &str = "blocklist";
/// The flags for lines of `HASH:COUNT`, as in the guide to checking passwords.
const HASH_FLAGS: [&str; 6] = ["--keys", "hex", "--column", "1", "--fingerprint-bytes", "5"];

/// How often the publisher's peak memory is read. It cannot be read once the process has ended.
const SAMPLING_PAUSE: Duration = Duration::from_millis(10);
/// The disk is measured at every so many of these samples.
const SAMPLES_PER_DISK_SAMPLE: u32 = 50;
/// How long the publisher and the node may seem to stand still. A part of a billion keys takes minutes on a slow machine.
const LONG_TIMEOUT: Duration = Duration::from_mins(15);
/// The publisher's messages are shown once it has run this long.
const QUIET_TIME: Duration = Duration::from_secs(5);

/// What a publication has cost. Times are in seconds.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Cost {
    pub(crate) elapsed: f64,
    pub(crate) publisher_seconds: f64,
    pub(crate) publisher_bytes: u64,
    /// The peak size of the publisher's temporary files.
    pub(crate) temporary_bytes: u64,
    pub(crate) node_seconds: f64,
    /// The peak size of the node's data directory.
    pub(crate) node_disk_bytes: u64,
}

/// A cluster of one node, and the key that signs its lists.
pub(crate) struct Publisher {
    pub(crate) cluster: Cluster,
    pub(crate) node_id: u32,
    key: SigningKey,
}

impl Publisher {
    pub(crate) fn new(mut cluster: Cluster) -> Result<Self> {
        Ok(Self { node_id: cluster.node_mut(0).process()?.id(), cluster, key: SigningKey::generate()? })
    }

    pub(crate) fn public_key(&self) -> PublicKey {
        self.key.public_key()
    }

    /// The series as a reader sees it who verifies it.
    pub(crate) fn verified(&self, client: &Client) -> Result<Series> {
        Ok(client.series(SERIES).verified_by([self.public_key()])?)
    }

    /// Signs and publishes the [hashes](hash) of these numbers in any series, with the default fingerprints. It uses the library,
    /// and measures nothing. Returns the list's number.
    pub(crate) async fn publish_in(&self, series: &str, numbers: Range<u64>) -> Result<u64> {
        let series = self.cluster.client()?.series(series);
        series.publish_hashed(list_of(ListBuilder::new(KeyKind::Hex)?, numbers)?).sign_with(self.key.clone()).await?;
        Ok(series.newest().await?.number())
    }

    /// Like [`Self::publish_hashes`], but with the same salts each time, and without measuring. Salts decide how full the fullest
    /// bucket is, and with it the size of every answer.
    pub(crate) async fn publish_reproducibly(&self, numbers: Range<u64>) -> Result<()> {
        let list = list_of(ListBuilder::seeded(KeyKind::Hex, 0)?, numbers)?;
        let series = self.cluster.client_builder().timeout(LONG_TIMEOUT).build()?.series(SERIES);
        series.publish_hashed(list).fingerprint_bytes(5).sign_with(self.key.clone()).await?;
        self.wait_until_stored().await
    }

    /// Publishes the [hashes](hash) of these numbers, with fingerprints of five bytes.
    pub(crate) async fn publish_hashes(&self, numbers: Range<u64>) -> Result<Cost> {
        let write_line = |number: u64, lines: &mut Vec<u8>| {
            lines.extend_from_slice(&hash(number));
            lines.extend_from_slice(&[b':', b'1' + (number % 9) as u8]);
        };
        self.publish_signed(&HASH_FLAGS, numbers, write_line).await
    }

    /// Like [`Self::publish`], and signs the list.
    pub(crate) async fn publish_signed(
        &self,
        flags: &[&str],
        numbers: Range<u64>,
        write_line: fn(u64, &mut Vec<u8>),
    ) -> Result<Cost> {
        // Only its owner may read a temporary file.
        let key_file = tempfile::NamedTempFile::new()?;
        fs::write(&key_file, self.key.to_pem())?;
        self.publish(&[flags, &["--sign-with", &key_file.path().to_string_lossy()]].concat(), numbers, write_line).await
    }

    /// Pipes a line for each number to `silhouettectl series publish`, and waits until the node has stored the list.
    pub(crate) async fn publish(
        &self,
        flags: &[&str],
        numbers: Range<u64>,
        write_line: fn(u64, &mut Vec<u8>),
    ) -> Result<Cost> {
        let (node_before, begun) = (cpu_seconds(self.node_id)?, Instant::now());
        let timeout = format!("{}s", LONG_TIMEOUT.as_secs());
        let arguments = [&["series", "publish", SERIES, "--from", "-", "--timeout", &timeout], flags].concat();
        let mut child = self.cluster.control().spawn(&arguments)?;
        let id = child.id().context("the publisher has ended")?;
        let feeding = tokio::spawn(feed(child.stdin.take().context("it has no input")?, numbers, write_line));
        let messages = tokio::spawn(show_progress(child.stderr.take().context("it has no messages")?, begun));
        let mut cost = watch(id, self.cluster.node(0).data()).await?;
        cost.elapsed = begun.elapsed().as_secs_f64();
        Outcome { stderr: messages.await??, ..Outcome::of(&child.wait_with_output().await?)? }.succeeded()?;
        feeding.await??;
        self.wait_until_stored().await?;
        cost.node_seconds = cpu_seconds(self.node_id)? - node_before;
        cost.node_disk_bytes = cost.node_disk_bytes.max(folder_bytes(self.cluster.node(0).data()));
        Ok(cost)
    }

    async fn wait_until_stored(&self) -> Result<()> {
        within(LONG_TIMEOUT, "the node has stored the list", async || self.cluster.settled().await).await
    }
}

/// The list of the [hashes](hash) of these numbers.
pub(crate) fn list_of(mut builder: ListBuilder, numbers: Range<u64>) -> Result<List> {
    for number in numbers {
        builder.add(&hash(number), b"")?;
    }
    Ok(builder.finish()?)
}

/// A different text for each number that looks like a SHA-1 hash, in a few nanoseconds.
pub(crate) fn hash(number: u64) -> [u8; 40] {
    let (mut digits, mut word) = ([0; 40], number);
    for digits in digits.chunks_mut(16) {
        // Each step is a permutation, so the first 16 digits alone differ for each number.
        word = word.wrapping_add(1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        word ^= word >> 29;
        for (digit, shift) in digits.iter_mut().zip((0..u64::BITS).step_by(4)) {
            *digit = b"0123456789ABCDEF"[(word >> shift) as usize & 15];
        }
    }
    digits
}

/// The [`hash`] of a number, as text.
pub(crate) fn key(number: u64) -> String {
    String::from_utf8_lossy(&hash(number)).into_owned()
}

/// A number that is among the listed ones half of the time.
pub(crate) fn random_number(listed: &Range<u64>) -> u64 {
    fastrand::u64(listed.start..2 * listed.end - listed.start)
}

async fn feed(mut input: ChildStdin, numbers: Range<u64>, write_line: fn(u64, &mut Vec<u8>)) -> Result<()> {
    /// The size of a pipe's buffer.
    const PIECE_BYTES: usize = 64 << 10;
    let mut lines = Vec::new();
    for number in numbers {
        write_line(number, &mut lines);
        lines.push(b'\n');
        if lines.len() >= PIECE_BYTES {
            input.write_all(&lines).await?;
            lines.clear();
        }
    }
    Ok(input.write_all(&lines).await?)
}

/// Prints the messages of a slow publisher as they come, and returns all.
async fn show_progress(messages: ChildStderr, begun: Instant) -> Result<String> {
    let (mut lines, mut all) = (BufReader::new(messages).lines(), String::new());
    while let Some(line) = lines.next_line().await? {
        if begun.elapsed() >= QUIET_TIME {
            eprintln!("  after {} s: {line}", begun.elapsed().as_secs());
        }
        all.extend([&line, "\n"]);
    }
    Ok(all)
}

/// Follows the publisher's process until it ends, without collecting its exit status.
async fn watch(id: u32, data: &Path) -> Result<Cost> {
    let (mut cost, mut samples) = (Cost::default(), 0_u32);
    while let Some(peak) = peak_memory_bytes(id)? {
        cost.publisher_bytes = peak;
        if samples.is_multiple_of(SAMPLES_PER_DISK_SAMPLE) {
            cost.temporary_bytes = cost.temporary_bytes.max(unnamed_file_bytes(id));
            cost.node_disk_bytes = cost.node_disk_bytes.max(folder_bytes(data));
        }
        samples += 1;
        sleep(SAMPLING_PAUSE).await;
    }
    Ok(Cost { publisher_seconds: cpu_seconds(id)?, ..cost })
}

/// The description and the plan of each part of the newest list.
pub(crate) async fn parts(mut server: Wire) -> Result<Vec<(v1::Shape, Plan)>> {
    let round = Some(Round::Series(SERIES.to_owned()));
    let request = v1::GetShapeRequest { round, as_list: true, accepts_hashed: true, ..Default::default() };
    let envelope = v1::ManifestEnvelope::decode(server.retrieval.get_shape(request).await?.into_inner().manifest)?;
    let shapes = v1::Manifest::decode(envelope.manifest)?.parts.into_iter().filter_map(|part| part.shape);
    shapes.map(|shape| Ok((shape.clone(), Description::from_wire(&shape)?.plan))).collect()
}
