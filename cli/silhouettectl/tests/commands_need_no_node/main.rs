//! Runs the program for what it does before it calls a node, or without one.
//!
//! Cargo builds a package's program for `cargo test` only if the package has an integration test, so the system tests
//! rely on this file, too.

mod feeds;
mod lists;
mod revoking;
mod tokens;

use std::{
    fs,
    net::TcpListener,
    os::unix::fs::PermissionsExt as _,
    path::PathBuf,
    process::{Command, Output},
};

use serde_json::Value;
use silhouette_tls::{Policy, Role};
use tempfile::TempDir;

/// An empty working directory, and an endpoint that never answers.
struct Sandbox {
    folder: TempDir,
    endpoint: TcpListener,
}

impl Sandbox {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        Self { folder, endpoint: TcpListener::bind("127.0.0.1:0").expect("a free port") }
    }

    /// A path in the directory of the certificates.
    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join("certs").join(name)
    }

    fn read(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).expect(name)
    }

    fn run(&self, variables: &[(&str, &str)], arguments: &str) -> Output {
        Command::new(env!("CARGO_BIN_EXE_silhouettectl"))
            .current_dir(self.folder.path())
            .env_clear()
            .env("SILHOUETTECTL_ENDPOINTS", self.endpoint.local_addr().expect("it is bound").to_string())
            .envs(variables.iter().copied())
            .args(arguments.split(' '))
            .output()
            .expect("the program starts")
    }

    /// Standard output of a command that must succeed.
    fn output(&self, arguments: &str) -> String {
        let output = self.run(&[], arguments);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).expect("text")
    }

    /// Standard error of a command that must exit with the code for invalid usage.
    fn usage_error(&self, variables: &[(&str, &str)], arguments: &str) -> String {
        let output = self.run(variables, arguments);
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        String::from_utf8(output.stderr).expect("text")
    }
}

#[test]
fn certificates_are_created_once_and_their_keys_are_secret() {
    let sandbox = Sandbox::new();
    assert!(sandbox.usage_error(&[], "certificates create node-1:7601").contains("leave out ports"));
    assert!(!sandbox.path("").exists());
    let create = "certificates create node-1 --client worker/w0 --error-unchanged";
    sandbox.output(create);
    assert_eq!(sandbox.run(&[], create).status.code(), Some(3));

    let listing: Value = serde_json::from_str(&sandbox.output("certificates show -o json")).expect("JSON");
    let certificates = listing["certificates"].as_array().expect("a list");
    let roles: Vec<_> = certificates.iter().filter_map(|certificate| certificate["role"].as_str()).collect();
    assert_eq!(roles, ["administrator", "node", "worker"]);
    for key in ["ca.key", "token.key", "node-1/tls.key", "worker-w0/tls.key"] {
        let metadata = fs::metadata(sandbox.path(key)).expect(key);
        assert_eq!(metadata.permissions().mode() & 0o777, 0o600, "{key}");
    }
}

#[test]
fn a_token_gives_its_rights_under_the_access_rules_of_a_node() {
    let sandbox = Sandbox::new();
    sandbox.output("certificates create node-1");
    let token = sandbox.output("token create --worker w3 --rounds levels-*");

    let rules = fs::read(sandbox.folder.path().join("certs/node-1/access.yaml")).expect("the node has a copy");
    let policy = Policy::read(&rules).expect("the rules are valid");
    let grants = policy.grants_of_token(policy.verify(token.trim()).expect("the token is valid")).expect("grants");
    let rights = &grants[0].rights;
    assert_eq!((rights.role, rights.worker.as_deref()), (Role::Worker, Some("w3")));
    assert!(rights.cover_round("levels-1") && !rights.cover_round("degrees-1"));
}

#[test]
fn errors_of_the_library_name_the_flag_to_add() {
    let error = Sandbox::new().usage_error(&[], "round list --server-name node-1");
    assert_eq!(
        error,
        "error: a certificate and a server name need --cacert (`ca_certificate` in Rust and Python) [INVALID_ARGUMENT]\n"
    );
}

#[test]
fn a_certificate_in_the_environment_counts_unless_it_is_blank_or_a_token_is_typed() {
    let sandbox = Sandbox::new();
    let (certificate, token) = (("SILHOUETTECTL_CERT", "tls.crt"), ("SILHOUETTECTL_TOKEN_FILE", "missing.token"));
    assert!(sandbox.usage_error(&[certificate, token], "round list").contains("--cert and --key need each other"));
    for error in [
        sandbox.usage_error(&[("SILHOUETTECTL_CERT", " "), token], "round list"),
        sandbox.usage_error(&[certificate], "round list --token-file missing.token"),
        sandbox.usage_error(&[certificate], "--token-file missing.token round list"),
    ] {
        assert!(error.contains("token file missing.token"), "{error}");
    }
}

#[test]
fn no_command_overwrites_a_file_that_it_did_not_write() {
    for (file, command) in [
        ("notes.yaml", "report --timeout 100ms --to certs/notes.yaml"),
        ("silhouettectl-round.1", "man --dir certs"),
        ("ca.key", "certificates create node-1"),
        ("node-1/tls.key", "certificates create node-1"),
    ] {
        let sandbox = Sandbox::new();
        fs::create_dir_all(sandbox.path("node-1")).expect("a folder");
        for name in [file, "access.new"] {
            fs::write(sandbox.path(name), "format: mine\n").expect("a file");
        }
        let refusal = String::from_utf8(sandbox.run(&[], command).stderr).expect("text");
        assert!(refusal.contains("remove the file, or choose another name"), "{command}: {refusal}");
        assert_eq!(sandbox.read(file), b"format: mine\n");

        fs::remove_file(sandbox.path(file)).expect("it is there");
        for repetition in [command, &format!("{command} -o json"), command] {
            let messages = String::from_utf8(sandbox.run(&[], repetition).stderr).expect("text");
            assert!(!messages.contains("cannot write") && sandbox.path(file).exists(), "{repetition}: {messages}");
        }
        assert_eq!(sandbox.read("access.new"), b"format: mine\n");
    }
}
