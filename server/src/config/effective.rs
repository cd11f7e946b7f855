//! Merges the configuration's sources, and records where each value came from.

use std::{collections::BTreeMap, ffi::OsString};

use serde_json::{Map, Value};

use super::{
    Arguments, Configuration, ConfigurationError, Problem, environment, file,
    keys::{Keys, join},
    mirror,
    origin::{Assignment, Origin},
    yaml,
};
use crate::state::Limits;

/// Where each value of a configuration came from.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Origins {
    by_path: BTreeMap<String, Origin>,
}

impl Origins {
    /// Where the value of a key came from, by its path such as `raft.tick`.
    pub fn of(&self, path: &str) -> &Origin {
        self.by_path.get(path).unwrap_or(&Origin::Default)
    }

    pub(super) fn set(&mut self, path: String, origin: Origin) {
        self.by_path.insert(path, origin);
    }

    /// Every value that was lowered, by its path, with the reason.
    pub fn lowered(&self) -> impl Iterator<Item = (&str, &Origin)> {
        let lowered = self.by_path.iter().filter(|(_, origin)| matches!(origin, Origin::Lowered { .. }));
        lowered.map(|(path, origin)| (path.as_str(), origin))
    }

    /// `configuration` as YAML, with a comment after each value that gives its source. The output is a valid
    /// configuration file that results in the same values. It contains no secrets, since the configuration has none.
    pub fn annotate(&self, configuration: &Configuration) -> String {
        let mut lines = Vec::new();
        if let Value::Object(root) = configuration.to_value() {
            self.annotate_section("", &root, &mut lines);
        }
        lines.concat()
    }

    /// Writes values first, then sections: a value below a section would belong to that section.
    fn annotate_section(&self, path: &str, section: &Map<String, Value>, lines: &mut Vec<String>) {
        let indent = if path.is_empty() { String::new() } else { "  ".repeat(path.split('.').count()) };
        let (sections, values): (Vec<_>, Vec<_>) = section.iter().partition(|(_, value)| value.is_object());
        for (name, value) in values {
            let origin = self.of(&join(path, name)).to_string();
            // A file's path may contain any character, but a comment ends at the end of its line.
            let origin = origin.replace(char::is_control, "?");
            lines.push(format!("{indent}{name}: {}  # {origin}\n", yaml::write(value)));
        }
        for (name, value) in sections {
            if let Value::Object(section) = value {
                lines.push(format!("{indent}{name}:\n"));
                self.annotate_section(&join(path, name), section, lines);
            }
        }
    }
}

/// A configuration and the source of each value.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EffectiveConfiguration {
    pub configuration: Configuration,
    /// Where each value came from.
    pub origins: Origins,
    /// Whether it is that of `silhouette-server mirror`.
    pub is_mirror: bool,
}

impl EffectiveConfiguration {
    /// All values as YAML, each with its source; see [`Origins::annotate`].
    pub fn annotated_yaml(&self) -> String {
        self.origins.annotate(&self.configuration)
    }

    /// Merges the defaults, the file that `arguments` names, the `variables` of the environment and the flags, in that
    /// order. All errors are reported at once.
    pub fn read(
        arguments: &Arguments,
        variables: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Result<Self, ConfigurationError> {
        let keys = Keys::new();
        let mut problems = Vec::new();
        let mut layers = Layers::new(&keys);
        layers.effective.is_mirror = arguments.mode.is_some();
        if layers.effective.is_mirror {
            layers.add(mirror::defaults(), &mut problems);
        }
        let from_file = arguments.config.as_ref().map(|path| file::read(path, &keys, &mut problems));
        layers.add(from_file.unwrap_or_default(), &mut problems);
        let from_environment = environment::read(variables, &keys, &mut problems);
        layers.add(from_environment, &mut problems);
        let from_flags = arguments.assignments(&mut problems);
        layers.add(from_flags, &mut problems);
        if problems.is_empty() { Ok(layers.finish()) } else { Err(ConfigurationError { problems }) }
    }
}

/// The layers merged so far.
pub(super) struct Layers<'a> {
    keys: &'a Keys,
    values: Value,
    effective: EffectiveConfiguration,
}

impl<'a> Layers<'a> {
    pub(super) fn new(keys: &'a Keys) -> Self {
        let effective = EffectiveConfiguration::default();
        Self { keys, values: effective.configuration.to_value(), effective }
    }

    /// Merges another layer over the previous ones, and reports each value that is invalid for its key. Values are
    /// tried one at a time, so that each error names its value and none is missed.
    pub(super) fn add(&mut self, layer: Vec<Assignment>, problems: &mut Vec<Problem>) {
        for Assignment { path, value, origin } in layer {
            let Some(key) = self.keys.find(&path) else { continue };
            let mut values = self.values.clone();
            set(&mut values, &path, value.clone());
            match serde_json::from_value::<Configuration>(values.clone()) {
                Ok(configuration) => {
                    self.values = values;
                    self.effective.configuration = configuration;
                    self.effective.origins.set(path, origin);
                }
                Err(_) => problems.push(Problem::wrong_value(origin, key, yaml::write(&value))),
            }
        }
    }

    pub(super) fn finish(mut self) -> EffectiveConfiguration {
        if *self.effective.origins.of("rounds.max_open_rounds") == Origin::Default {
            let limits = &mut self.effective.configuration.rounds;
            limits.max_open_rounds = Limits::open_rounds_for(limits.max_rounds).max(1);
        }
        self.effective
    }
}

fn set(values: &mut Value, path: &str, value: Value) {
    let mut slot = values;
    for name in path.split('.') {
        slot = &mut slot[name];
    }
    *slot = value;
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path, time::Duration};

    use clap::Parser as _;

    use super::*;

    fn read(flags: &[&str], variables: &[(&str, &str)]) -> Result<EffectiveConfiguration, String> {
        let flags = ["silhouette-server"].iter().chain(flags);
        let arguments = Arguments::try_parse_from(flags).expect("the flags parse");
        let variables = variables.iter().map(|(name, value)| (OsString::from(name), OsString::from(value)));
        EffectiveConfiguration::read(&arguments, variables).map_err(|error| error.to_string())
    }

    fn file(directory: &Path, text: &str) -> String {
        let path = directory.join("node.yaml");
        fs::write(&path, text).expect("the file is written");
        path.to_str().expect("the path is text").to_owned()
    }

    #[test]
    fn flags_win_over_the_environment_which_wins_over_the_file_which_wins_over_defaults() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let text = "name: file\nclient: {addr: 127.0.0.1:1}\npeer: {addr: 127.0.0.1:2}\nraft:\n  tick: 20ms\n";
        let path = file(directory.path(), text);
        let effective = read(
            &["--config", &path, "--client-addr", "127.0.0.1:9"],
            &[("SILHOUETTE__CLIENT__ADDR", "127.0.0.1:8"), ("SILHOUETTE__PEER__ADDR", "127.0.0.1:7")],
        );
        let EffectiveConfiguration { configuration, origins, .. } = effective.expect("it reads");
        assert_eq!(configuration.client.addr, "127.0.0.1:9".parse().expect("an address"));
        assert_eq!(configuration.peer.addr, "127.0.0.1:7".parse().expect("an address"));
        assert_eq!(configuration.name.as_deref(), Some("file"));
        assert_eq!(configuration.raft.tick, Duration::from_millis(20));
        assert_eq!(configuration.raft.election_ticks, Configuration::default().raft.election_ticks);
        assert_eq!(origins.of("client.addr"), &Origin::Flag("--client-addr"));
        assert_eq!(origins.of("peer.addr"), &Origin::Variable("SILHOUETTE__PEER__ADDR".to_owned()));
        assert_eq!(origins.of("raft.tick"), &Origin::File { path: path.into(), line: 5, column: 9 });
        assert_eq!(origins.of("raft.election_ticks"), &Origin::Default);
    }

    #[test]
    fn the_printed_configuration_shows_origins_and_reads_back() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = file(directory.path(), "rounds:\n  max_pairs: 5\nname: 'true'\n");
        let effective = read(
            &["--config", &path, "--data-dir", "/tmp/a b: #c", "--insecure", "--peer-addr", "[::]:1"],
            &[
                ("SILHOUETTE__RAFT__TICK", "1m 5ms"),
                ("RUST_LOG", "info,slog=warn"),
                ("SILHOUETTE__ENCODING__THREADS", "3"),
            ],
        )
        .expect("it reads");
        let printed = effective.annotated_yaml();
        for line in [
            "name: \"true\"  # file ",
            "insecure: true  # --insecure\n",
            "  data_dir: \"/tmp/a b: #c\"  # --data-dir\n",
            "  tick: 1m 5ms  # SILHOUETTE__RAFT__TICK\n",
            "  level: info,slog=warn  # RUST_LOG\n",
            "  election_ticks: 10  # default\n",
            "  budget_bytes: null  # default\n",
            "node.yaml:2:14\n",
        ] {
            assert!(printed.contains(line), "{line:?} is missing:\n{printed}");
        }
        let again = file(directory.path(), &printed);
        assert_eq!(read(&["--config", &again], &[]).expect("it reads").configuration, effective.configuration);
    }

    #[test]
    fn a_files_name_cannot_end_the_comment_it_is_in() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("a\nname: b");
        fs::write(&path, "name: a\n").expect("the file is written");
        let effective = read(&["--config", path.to_str().expect("text")], &[]).expect("it reads");
        let again = file(directory.path(), &effective.annotated_yaml());
        assert_eq!(read(&["--config", &again], &[]).expect("it reads").configuration.name.as_deref(), Some("a"));
    }

    #[test]
    fn errors_of_all_sources_are_reported_at_once() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = file(directory.path(), "raft:\n  tick: soon\n  tik: 1s\nlog: {format: 5}\n");
        let variables = [("SILHOUETTE__RAFT__ELECTION_TICKS", "many"), ("SILHOUETTE__RAF__TICK", "1s")];
        let error = read(&["--config", &path], &variables).expect_err("five things are wrong");
        for part in [
            ":2:9: `raft.tick` must be a duration with a unit, such as 100ms or 5s, of at most ten years, not soon",
            ":3:3: there is no key `raft.tik`",
            ":4:15: `log.format` must be one of auto, compact, json, not 5",
            "SILHOUETTE__RAFT__ELECTION_TICKS: `raft.election_ticks` must be a whole number",
            "SILHOUETTE__RAF__TICK: there is no such key",
        ] {
            assert!(error.contains(part), "{part:?} is missing:\n{error}");
        }
        assert_eq!(error.lines().count(), 6, "{error}");
    }

    #[test]
    fn a_file_that_is_not_there_is_named() {
        let error = read(&["--config", "/nowhere/node.yaml"], &[]).expect_err("there is no such file");
        assert!(error.contains("/nowhere/node.yaml"), "{error}");
    }
}
