//! Tokens, their record, and their key.

use std::fs;

use serde_json::Value;
use silhouette_tls::{Policy, Subject, VerifiedToken};

use super::Sandbox;

impl Sandbox {
    /// Verifies a token as a node with the folder's `access.yaml` does.
    fn verify(&self, token: &str) -> Option<VerifiedToken> {
        Policy::read(&self.read("access.yaml")).expect("the rules are valid").verify(token.trim()).ok()
    }

    pub(super) fn token_statuses(&self) -> Vec<String> {
        let listing: Value = serde_json::from_str(&self.output("token list -o json")).expect("JSON");
        let tokens = listing["tokens"].as_array().expect("a list");
        tokens.iter().map(|token| token["status"].as_str().expect("a status").to_owned()).collect()
    }
}

#[test]
fn concurrent_tokens_are_all_recorded_without_their_secrets() {
    let sandbox = Sandbox::new();
    sandbox.output("certificates create");
    let tokens = std::thread::scope(|scope| {
        let creating = [(); 16].map(|()| scope.spawn(|| sandbox.output("token create --role reader")));
        creating.map(|thread| thread.join().expect("a token"))
    });
    let (listed, record) =
        (sandbox.output("token list"), String::from_utf8(sandbox.read("issued.jsonl")).expect("text"));
    for token in tokens {
        assert!(listed.contains(&sandbox.verify(&token).and_then(|token| token.id).expect("an id")), "{listed}");
        assert!(token.trim().split('.').all(|part| !record.contains(part)));
    }
}

#[test]
fn a_token_is_issued_even_if_it_cannot_be_recorded() {
    let sandbox = Sandbox::new();
    sandbox.output("token init");
    // Unlike a mode, this also stops root.
    fs::create_dir(sandbox.path("issued.jsonl")).expect("created");
    let created = sandbox.run(&[], "token create --role reader");
    assert!(created.status.success() && sandbox.verify(&String::from_utf8_lossy(&created.stdout)).is_some());
    assert!(String::from_utf8_lossy(&created.stderr).contains("keep its id"), "{created:?}");
}

#[test]
fn tokens_need_no_authority() {
    let sandbox = Sandbox::new();
    assert!(sandbox.usage_error(&[], "token create --role reader").contains("token init"));
    sandbox.output("token init --name blue");
    assert!(sandbox.verify(&sandbox.output("token create --role reader")).is_some());
    assert_eq!(sandbox.run(&[], "token init --error-unchanged").status.code(), Some(3));
    assert!(sandbox.usage_error(&[], "token init --name green").contains("is for cluster blue"));
    assert!(!sandbox.path("ca.key").exists() && !sandbox.path("ca.crt").exists());
}

#[test]
fn a_key_is_added_to_existing_rules_and_replaces_another_only_when_confirmed() {
    let sandbox = Sandbox::new();
    fs::create_dir(sandbox.path("")).expect("created");
    fs::write(sandbox.path("access.yaml"), "# Ours\r\ncluster: blue\r\nrevoked: []\r\n").expect("written");
    sandbox.output("token init");
    let token = sandbox.output("token create --role reader");
    assert!(sandbox.verify(&token).is_some() && sandbox.read("access.yaml").starts_with(b"# Ours\r\n"));

    fs::remove_file(sandbox.path("token.key")).expect("removed");
    assert!(sandbox.usage_error(&[], "token init").contains("--yes") && sandbox.verify(&token).is_some());
    sandbox.output("token init --yes");
    assert!(sandbox.verify(&token).is_none() && sandbox.verify(&sandbox.output("token create --worker w0")).is_some());
    assert_eq!(sandbox.token_statuses(), ["revoked", "valid"]);
}

#[test]
fn a_deleted_key_is_replaced_in_rules_that_a_tool_has_reformatted() {
    let sandbox = Sandbox::new();
    sandbox.output("certificates create");
    let leaked = sandbox.output("token create --role reader");
    let rules: serde_yaml::Value = serde_yaml::from_slice(&sandbox.read("access.yaml")).expect("YAML");
    fs::write(sandbox.path("access.yaml"), serde_yaml::to_string(&rules).expect("YAML")).expect("written");
    fs::remove_file(sandbox.path("token.key")).expect("removed");
    sandbox.output("certificates create");
    assert!(sandbox.verify(&leaked).is_none() && sandbox.verify(&sandbox.output("token create --worker w0")).is_some());
}

#[test]
fn patterns_are_trimmed_and_share_a_quota() {
    let sandbox = Sandbox::new();
    sandbox.output("token init");
    // The sandbox splits arguments at blanks only.
    for flag in ["--storage", "--memory"] {
        let token =
            sandbox.verify(&sandbox.output(&format!("token create --worker w0 --rounds a-*,\tb-* {flag} 1GiB")));
        let Some(VerifiedToken { subject: Subject::Rights(rights), memory, .. }) = token else { panic!("{token:?}") };
        assert!(rights.cover_round("b-1") && memory == Some(1 << 30), "{flag}: {rights:?}");
    }
    for (flags, named) in [
        ("--rounds a-*,,b-*", "a pattern is empty"),
        ("--rounds=", "a pattern is empty"),
        ("--rounds a-*\tb-*", "separate patterns by commas"),
        ("--storage 1GiB", "--rounds"),
        ("--rounds a --storage much", "512MiB"),
        ("--for 500000000000y", "at most"),
    ] {
        let error = sandbox.usage_error(&[], &format!("token create --worker w0 {flags}"));
        assert!(error.contains(named), "{flags}: {error}");
    }
}

#[test]
fn a_certificate_for_metrics_comes_with_the_advice_to_use_a_token() {
    let sandbox = Sandbox::new();
    let created = sandbox.run(&[], "certificates create --client metrics");
    assert!(created.status.success() && sandbox.path("metrics/tls.crt").exists());
    assert!(String::from_utf8_lossy(&created.stderr).contains("token create --role metrics"), "{created:?}");
}
