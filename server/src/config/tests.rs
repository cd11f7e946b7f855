//! Tests whole configurations. Each key gets an invalid value in turn, in the file and in the environment: the node
//! must reject it, name its source and not create anything.

use std::{
    ffi::OsString,
    fs,
    os::unix::ffi::OsStringExt as _,
    path::{Path, PathBuf},
};

use clap::Parser as _;
use serde_json::{Value, json};

use super::{
    keys::{Key, Keys},
    kind::Kind,
    lowering::OWN_FILES,
    *,
};

/// A folder with a configuration file and the path of a data directory that must never be created.
struct Workspace {
    folder: tempfile::TempDir,
}

impl Workspace {
    fn new() -> Self {
        Self { folder: tempfile::tempdir().expect("a temporary directory") }
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn file(&self) -> PathBuf {
        self.folder.path().join("node.yaml")
    }

    /// The error of a node with this file and these variables.
    fn error_message(&self, yaml: &str, variables: &[(String, OsString)]) -> String {
        fs::write(self.file(), yaml).expect("the file is written");
        let text = |path: &Path| path.to_str().expect("the path is text").to_owned();
        // Set by the environment, so that a file or variable that sets the same key overrides it or conflicts with it.
        let data = ("SILHOUETTE__STORAGE__DATA_DIR".to_owned(), self.data().into_os_string());
        let mut variables = variables.to_vec();
        if variables.iter().all(|(name, _)| *name != data.0) {
            variables.push(data);
        }
        let variables = variables.into_iter().map(|(name, value)| (name.into(), value));
        let arguments = Arguments::try_parse_from(["silhouette-server", "--config", &text(&self.file())]);
        let effective = EffectiveConfiguration::read(&arguments.expect("the flags parse"), variables);
        let error = effective.and_then(|effective| Settings::of(effective, false)).expect_err("something is wrong");
        assert_eq!(error.problems().len(), 1, "{error}");
        assert!(!self.data().exists(), "the data directory was made all the same");
        error.to_string()
    }
}

/// A file that sets one key.
fn yaml(path: &str, value: &Value) -> String {
    match path.split_once('.') {
        Some((section, name)) => format!("# one key\n{section}:\n  {name}: {value}\n"),
        None => format!("# one key\n{path}: {value}\n"),
    }
}

/// Whether a node accepts a list of arbitrary words for this key, as names of series.
fn takes_words(key: &Key) -> bool {
    key.path == "retrieval.public_downloads"
}

/// Invalid values for a key.
fn wrong_values(key: &Key) -> Vec<Value> {
    let mut values = vec![json!({"of": "another type"}), json!(-1), json!(1.5)];
    if !takes_words(key) {
        values.push(json!(["of", "another", "type"]));
    }
    if key.kind != Kind::Text {
        values.push(json!("wrong"));
        values.push(json!(""));
    }
    if key.kind != Kind::Boolean {
        values.push(json!(true));
    }
    if !key.optional {
        values.push(Value::Null);
    }
    values
}

fn misspelt(path: &str) -> &str {
    &path[..path.len() - 1]
}

#[test]
fn a_wrong_value_in_the_file_is_refused_whatever_the_key() {
    let (workspace, keys) = (Workspace::new(), Keys::new());
    for key in keys.all() {
        for value in wrong_values(key) {
            let message = workspace.error_message(&yaml(&key.path, &value), &[]);
            let line = if key.section().is_empty() { 2 } else { 3 };
            let at = format!("file {}:{line}:", workspace.file().display());
            assert!(
                message.starts_with(&at) && message.contains(&format!("`{}` must be", key.path)),
                "{value}: {message}"
            );
        }
    }
}

#[test]
fn a_misspelt_key_in_the_file_is_refused_whatever_the_key() {
    let (workspace, keys) = (Workspace::new(), Keys::new());
    for key in keys.all() {
        let wrong = misspelt(&key.path);
        let message = workspace.error_message(&yaml(wrong, &key.default), &[]);
        assert!(message.starts_with(&format!("file {}:", workspace.file().display())), "{message}");
        let end = format!("there is no key `{wrong}`; did you mean `{}`?", key.path);
        assert!(message.ends_with(&end), "{message}");
    }
}

#[test]
fn a_wrong_value_in_the_environment_is_refused_whatever_the_key() {
    let (workspace, keys) = (Workspace::new(), Keys::new());
    for key in keys.all() {
        let mut wrong = vec![OsString::from_vec(vec![b'1', 0xff])];
        if key.kind != Kind::Text && !takes_words(key) {
            wrong.extend(["wrong", "-1", "1.5", " ", "{}", "[1]"].map(OsString::from));
        }
        for value in wrong {
            let message = workspace.error_message("", &[(key.variable(), value.clone())]);
            let expected = format!("{}: `{}` must be ", key.variable(), key.path);
            assert!(message.starts_with(&expected), "{}: {message}", value.display());
        }
    }
}

#[test]
fn a_misspelt_variable_is_refused_whatever_the_key() {
    let (workspace, keys) = (Workspace::new(), Keys::new());
    for key in keys.all() {
        let variable = key.variable();
        let wrong = misspelt(&variable);
        let message = workspace.error_message("", &[(wrong.to_owned(), "1".into())]);
        assert_eq!(message, format!("{wrong}: there is no such key; did you mean {variable}?"));
    }
}

#[test]
fn every_default_is_taken_from_the_file_and_from_the_environment() {
    let keys = Keys::new();
    for key in keys.all().iter().filter(|key| !key.default.is_null()) {
        let text = key.default.as_str().map_or_else(|| key.default.to_string(), str::to_owned);
        let workspace = Workspace::new();
        fs::write(workspace.file(), yaml(&key.path, &key.default)).expect("the file is written");
        let arguments = Arguments { config: Some(workspace.file()), ..Arguments::default() };
        let from_file = EffectiveConfiguration::read(&arguments, []).expect("its own default is right");
        let variables = [(key.variable().into(), text.into())];
        let from_environment =
            EffectiveConfiguration::read(&Arguments::default(), variables).expect("its own default is right");
        for effective in [from_file, from_environment] {
            assert_eq!(effective.configuration, EffectiveConfiguration::default().configuration, "{}", key.path);
            assert_ne!(effective.origins, EffectiveConfiguration::default().origins, "{} was not taken", key.path);
        }
    }
}

fn settings(flags: &[&str]) -> Result<Settings, String> {
    let flags = ["silhouette-server"].iter().chain(flags);
    Settings::new(&Arguments::try_parse_from(flags).expect("the flags parse")).map_err(|error| error.to_string())
}

#[test]
fn an_origin_that_no_browser_would_send_is_refused() {
    let with = |origins| settings(&["--data-dir", "data", "--web-addr", "127.0.0.1:7604", "--web-origins", origins]);
    assert!(with("https://app.example,http://[::1]:8000").is_ok() && with("*").is_ok());
    for wrong in ["app.example", "https://app.example/", "https://App.example", "https://*.example", "http://a:80"] {
        assert!(with(wrong).expect_err(wrong).contains(&format!("{wrong:?} is not one")));
    }
}

#[test]
fn a_variable_separates_origins_by_commas() {
    let variables = [("SILHOUETTE__WEB__ORIGINS".into(), "https://a.example, https://b.example".into())];
    let effective = EffectiveConfiguration::read(&Arguments::default(), variables).expect("a list");
    assert_eq!(effective.configuration.web.origins, ["https://a.example", "https://b.example"]);
}

#[test]
fn a_data_directory_is_enough() {
    let settings = settings(&["--data-dir", "/data"]).expect("all else has defaults");
    assert_eq!(settings.client.addr.port(), 7601);
    assert_eq!(settings.peer.addr.port(), 7602);
    assert_eq!(settings.http.addr.port(), 7603);
    assert!(settings.name.ends_with("-7601"), "{}", settings.name);
    assert!(settings.memory_budget_bytes > 0);
}

#[test]
fn without_a_data_directory_it_says_how_to_give_one() {
    assert!(settings(&[]).expect_err("there is no default").contains("--data-dir"));
}

#[test]
fn other_addresses_than_loopback_need_insecure() {
    let open = ["--data-dir", "/data", "--client-addr", "192.0.2.1:7601"];
    assert!(settings(&open).expect_err("nothing is encrypted").contains("--insecure"));
    assert!(settings(&[open.as_slice(), &["--insecure"]].concat()).is_ok());
    let dev = settings(&[open.as_slice(), &["--insecure", "--dev"]].concat());
    assert!(dev.expect_err("a laptop's cluster stays on it").contains("--dev"));
}

#[test]
fn tls_allows_other_addresses_and_contradicts_insecure() {
    let tls = ["--data-dir", "/data", "--client-addr", "192.0.2.1:7601", "--tls-dir", "/tls"];
    assert!(settings(&tls).is_ok());
    let both = settings(&[tls.as_slice(), &["--insecure"]].concat()).expect_err("they contradict each other");
    assert!(both.contains("plaintext: accepted"), "{both}");
}

#[test]
fn a_wildcard_address_needs_another_to_advertise() {
    let any = ["--data-dir", "/data", "--insecure", "--peer-addr", "0.0.0.0:7602"];
    assert!(settings(&any).expect_err("it cannot be dialled").contains("--advertise-peer-addr"));
    let advertised = settings(&[any.as_slice(), &["--advertise-peer-addr", "node-0.example:7602"]].concat());
    assert_eq!(advertised.expect("it can be dialled").peer.advertise.as_deref(), Some("node-0.example:7602"));
    let wrong = settings(&["--data-dir", "/data", "--advertise-peer-addr", "node-0"]);
    assert!(wrong.expect_err("a port is missing").contains("HOST:PORT"));
}

#[test]
fn all_problems_are_named_at_once() {
    let error = settings(&["--client-addr", "192.0.2.1:1", "--http-addr", "192.0.2.1:2", "--name", "a b"]);
    let error = error.expect_err("four things are wrong");
    for part in ["storage.data_dir", "client.addr", "http.addr", "`name` must"] {
        assert!(error.contains(part), "{part}: {error}");
    }
}

fn fitted(open_files: u64, memory_bytes: u64) -> EffectiveConfiguration {
    EffectiveConfiguration::default().fitted(Allowance { open_files, memory_bytes })
}

#[test]
fn ample_resources_lower_no_limit() {
    assert_eq!(fitted(524_288, 8 << 30), EffectiveConfiguration::default());
    assert_eq!(fitted(u64::MAX, u64::MAX), EffectiveConfiguration::default());
}

#[test]
fn connections_fit_into_the_files_that_may_be_open() {
    for files in [728, 1_024, 4_096, 5_759] {
        let effective = fitted(files, 8 << 30);
        let limits = &effective.configuration.limits;
        let connections = [limits.connections, limits.peer_connections, limits.http_connections];
        let connections = connections.map(|number| u64::from(number.get())).iter().sum::<u64>();
        let all = connections + connections / CONNECTIONS_PER_SPARE + OWN_FILES + u64::from(RESERVED_CONNECTIONS);
        assert!((files - 1..=files).contains(&all), "{all} of {files} files are used");
        let printed = effective.annotated_yaml();
        let line = format!(
            "  connections: {}  # lowered from 4096 (default): this process may open {files} files but needs \
             5760 (ulimit -Hn)\n",
            limits.connections
        );
        assert!(printed.contains(&line), "{line:?} is missing:\n{printed}");
    }
    assert_eq!(fitted(10, 8 << 30).configuration.limits.connections.get(), 16);
}

#[test]
fn workers_of_one_large_round_may_wait_within_two_gibibytes() {
    let effective = fitted(524_288, 2 << 30);
    assert_eq!(effective.configuration.limits.publications.get(), 1_024);
    let lowered: Vec<_> = effective.origins.lowered().map(|(key, origin)| format!("{key}: {origin}")).collect();
    assert_eq!(lowered[0], "limits.publications: lowered from 4096 (default): only 2048 MiB of memory available");
}

#[test]
fn public_downloads_leave_most_memory_and_connections_to_lookups() {
    let permits = |open_files, memory_bytes| {
        let mut effective = EffectiveConfiguration::default();
        effective.configuration.retrieval.public_downloads = vec!["daily".to_owned()];
        effective.configuration.web.addr = Some(([127, 0, 0, 1], 7604).into());
        let limits = effective.fitted(Allowance { open_files, memory_bytes }).configuration.limits;
        (limits.anonymous_downloads.get(), limits.web_connections.get())
    };
    assert_eq!([permits(524_288, 8 << 30), permits(524_288, 1 << 30)], [(128, 2_048), (32, 2_048)]);
    assert_eq!(permits(1_024, 8 << 30), (24, 99));
}

#[test]
fn a_small_mirror_takes_fewer_connections_and_bytes() {
    let mirror = EffectiveConfiguration { is_mirror: true, ..EffectiveConfiguration::default() };
    let limits = mirror.fitted(Allowance { open_files: 524_288, memory_bytes: 512 << 20 }).configuration.limits;
    let lowered = [limits.connections, limits.web_connections, limits.transfer_bytes].map(u32::from);
    assert_eq!(lowered, [512, 1_024, 32 << 20]);
    assert_eq!(fitted(524_288, 512 << 20).configuration.limits.connections.get(), 4_096, "nodes keep theirs");
}

#[test]
fn the_limit_on_open_rounds_follows_the_limit_on_all_unless_it_is_set() {
    let open_rounds = |variables: &[(&str, &str)]| {
        let variables =
            variables.iter().map(|(name, value)| (format!("SILHOUETTE__ROUNDS__{name}").into(), value.into()));
        let arguments = Arguments::try_parse_from(["silhouette-server"]).expect("the arguments are valid");
        EffectiveConfiguration::read(&arguments, variables).expect("it is valid").configuration.rounds.max_open_rounds
    };
    for (all, open) in [("10", 10), ("1024", 64), ("4096", 256), ("100000", 1_024)] {
        assert_eq!(open_rounds(&[("MAX_ROUNDS", all)]), open);
    }
    assert_eq!((open_rounds(&[]), open_rounds(&[("MAX_OPEN_ROUNDS", "7")])), (1_024, 7));
}
