//! The configuration of a node under test.

use std::time::Duration;

use serde_json::{Map, Value, json};

const TICK: Duration = Duration::from_millis(50);
const QUICK_ELECTION_TICKS: u32 = 10;
/// The election timeout of [`Configuration::quick_elections`]. A follower campaigns after one to two of these.
pub const QUICK_ELECTION_TIMEOUT: Duration = TICK.saturating_mul(QUICK_ELECTION_TICKS);

/// A node's configuration file, environment and command line.
#[derive(Debug, Clone)]
pub struct Configuration {
    root: Value,
    environment: Vec<(String, String)>,
    launcher: Vec<String>,
}

impl Configuration {
    /// The server's own defaults.
    pub fn defaults() -> Self {
        Self { root: Value::Object(Map::new()), environment: Vec::new(), launcher: Vec::new() }
    }

    /// Timeouts that are short enough for a test to wait for, and long enough for two busy cores.
    ///
    /// A leader keeps its place through a stall of three seconds. A killed one is still replaced at once.
    pub fn short_times() -> Self {
        Self::defaults()
            .time("raft.tick", TICK)
            .number("raft.election_ticks", 60)
            .time("raft.read_timeout", Duration::from_secs(2))
            .time("readiness.leader_silence", Duration::from_millis(1_500))
            .time("readiness.fail_hold", Duration::from_millis(500))
            .time("readiness.return_hold", Duration::from_millis(200))
            .time("readiness.disk_interval", Duration::from_millis(200))
            .time("shutdown.drain_delay", Duration::from_millis(500))
            // Compact the log often, so that returning members need snapshots.
            .number("raft.compact_entries", 200)
            .number("raft.keep_entries", 20)
            .number("rounds.shred_grace_ms", 3_000)
            .number("rounds.staging_idle_ms", 20_000)
    }

    /// Short times for tests whose faults must cause elections. On a busy machine, the leader may change at any time.
    pub fn quick_elections() -> Self {
        Self::short_times().number("raft.election_ticks", QUICK_ELECTION_TICKS.into())
    }

    /// Short times, and the memory budget of a pod with default resources.
    pub fn default_pod() -> Self {
        Self::short_times().number("memory.budget_bytes", 1_434 << 20)
    }

    /// Sets a duration by its path, such as `raft.tick`.
    #[must_use]
    pub fn time(self, path: &str, duration: Duration) -> Self {
        self.set(path, json!(format!("{}ms", duration.as_millis())))
    }

    /// Sets a number by its path, such as `rounds.max_pairs`.
    #[must_use]
    pub fn number(self, path: &str, number: u64) -> Self {
        self.set(path, json!(number))
    }

    /// Sets any value by its path, even if the server has no such key.
    #[must_use]
    pub fn set(mut self, path: &str, value: Value) -> Self {
        let mut section = &mut self.root;
        for name in path.split('.') {
            section = &mut section[name];
        }
        *section = value;
        self
    }

    /// Sets a variable of the environment.
    #[must_use]
    pub fn variable(mut self, name: &str, value: impl Into<String>) -> Self {
        self.environment.push((name.to_owned(), value.into()));
        self
    }

    /// The variables of the environment.
    pub fn environment(&self) -> &[(String, String)] {
        &self.environment
    }

    /// Starts the node from a shell that first runs these commands, such as `ulimit -n 100`.
    #[must_use]
    pub fn launched_after(mut self, commands: &str) -> Self {
        self.launcher = ["sh", "-c", &format!("{commands} && exec \"$@\""), "sh"].map(str::to_owned).to_vec();
        self
    }

    /// A wrapper command that precedes the node's own.
    pub fn launcher(&self) -> &[String] {
        &self.launcher
    }

    /// The file's text: JSON, which is YAML.
    pub fn to_yaml(&self) -> String {
        format!("{:#}\n", self.root)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_become_sections() {
        let configuration = Configuration::defaults().number("rounds.max_pairs", 7).number("rounds.max_rounds", 8);
        let text: Value = serde_json::from_str(&configuration.to_yaml()).expect("it is JSON");
        assert_eq!(text, json!({"rounds": {"max_pairs": 7, "max_rounds": 8}}));
    }
}
