//! `certificates revoke` and `token revoke`, as far as they concern the folder.

use std::{fs, os::unix::fs::symlink, time::SystemTime};

use serde_json::Value;
use silhouette_tls::{Certificate, Policy, Revocation, Revocations};

use super::Sandbox;

/// Makes a call to the sandbox's silent endpoint fail at once.
const IMPATIENT: &str = "--timeout 100ms";

impl Sandbox {
    fn certificate(&self, name: &str) -> Certificate {
        Certificate::read_all(name, &self.read(&format!("{name}/tls.crt"))).expect(name).remove(0)
    }

    /// What a node reads from its copy of `access.yaml`.
    fn revoked_on_nodes(&self) -> Revocations {
        Policy::read(&self.read("node-1/access.yaml")).expect("the copy is valid").revocations().clone()
    }

    /// The entries that a command would send to the cluster.
    fn revoke_offline(&self, command: &str) -> Vec<Revocation> {
        let report: Value = serde_json::from_str(&self.output(&format!("{command} --offline -o json"))).expect("JSON");
        let entries = report["entries"].as_array().expect("a list").iter();
        entries.map(|entry| entry.as_str().expect("text").parse().expect("an entry")).collect()
    }

    /// Renews a holder's certificate, which a lifetime of less than half an hour makes due. Returns the previous one.
    fn renew(&self, name: &str) -> Certificate {
        let previous = self.certificate(name);
        self.output("certificates create --valid-for 20m");
        assert_ne!(self.certificate(name), previous);
        previous
    }

    /// Removes the records of what was issued and rotated.
    fn forget(&self) {
        for file in ["issued.jsonl", "rotation.json"] {
            fs::remove_file(self.path(file)).expect(file);
        }
    }
}

fn with_worker() -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.output("certificates create node-1,10.0.0.1 node-2 --client worker/w0 --client reader --valid-for 20m");
    sandbox
}

#[test]
fn a_name_revokes_every_certificate_of_its_holder_and_no_other() {
    let sandbox = with_worker();
    let copies = [sandbox.renew("worker-w0"), sandbox.renew("worker-w0"), sandbox.certificate("worker-w0")];
    assert_eq!(sandbox.output("certificates revoke worker/w0 --offline"), "certificate/worker-w0 revoked\n");
    let revoked = sandbox.revoked_on_nodes();
    assert!(copies.iter().all(|copy| revoked.covers_certificate(copy)));
    assert!(!revoked.covers_certificate(&sandbox.certificate("reader")));
    let text = String::from_utf8(sandbox.read("access.yaml")).expect("text");
    assert!(text.contains("# `closed`: reading /metrics"), "{text}");

    let shown = sandbox.output("certificates show");
    let marked: Vec<_> = shown.lines().filter(|line| line.contains("<revoked>")).collect();
    assert!(marked.len() == 1 && marked[0].starts_with("worker-w0"), "{shown}");
    for name in ["worker-w0", "certs/worker-w0/", "certificate/worker-w0"] {
        let repeated = sandbox.run(&[], &format!("certificates revoke {name} --offline --error-unchanged"));
        assert_eq!(repeated.status.code(), Some(3), "{repeated:?}");
    }
}

#[test]
fn a_name_also_revokes_certificates_that_the_record_lacks() {
    for name in ["worker-w0", "node-1"] {
        let sandbox = with_worker();
        let unrecorded = sandbox.renew(name);
        sandbox.forget();
        let found = sandbox.renew(name);
        let revoke = format!("certificates revoke {name} --yes");
        let sent: Revocations = sandbox.revoke_offline(&revoke).into_iter().collect();
        assert_eq!(sandbox.revoked_on_nodes(), sent);
        assert!(sent.covers_certificate(&found) && sent.covers_certificate(&unrecorded));
        assert!(!sent.covers_certificate(&sandbox.certificate("node-2")));
    }
}

#[test]
fn a_revoked_holder_gets_a_new_certificate_only_when_it_is_named() {
    let sandbox = with_worker();
    let names = ["administrator", "node-1", "reader", "worker-w0"];
    let revoke = format!("certificates revoke {} --yes", names.join(" "));
    let mut sent: Revocations = sandbox.revoke_offline(&revoke).into_iter().collect();
    let revoked = names.map(|name| sandbox.certificate(name));
    sandbox.renew("node-2");
    assert_eq!(names.map(|name| sandbox.certificate(name)), revoked);
    fs::remove_dir_all(sandbox.path("administrator")).expect("removed");
    sandbox.output("certificates create");
    assert!(!sandbox.path("administrator").exists());

    // Several times, so that some replacement is issued within the same second as the certificate before it.
    for _ in 0..3 {
        sandbox.output("certificates create node-1 worker-w0 --client reader --client administrator");
        for (name, old) in names.into_iter().zip(&revoked) {
            let new = sandbox.certificate(name);
            assert!(!sent.covers_certificate(&new), "{name}");
            assert_eq!((&new.uris, &new.hosts), (&old.uris, &old.hosts));
        }
        assert!(!sandbox.output("certificates show").contains("<revoked>"));
        sent.extend(sandbox.revoke_offline(&revoke));
    }
}

#[test]
fn the_directory_of_a_caller_never_gets_the_certificate_of_a_node() {
    let sandbox = with_worker();
    sandbox.output("certificates create reader");
    assert!(sandbox.usage_error(&[], "certificates create reader,10.0.0.9").contains("reader is a caller"));
    assert_eq!(sandbox.certificate("reader").uris, ["spiffe://silhouette/silhouette/reader"]);
}

#[test]
fn a_renamed_directory_of_the_same_role_stays_valid() {
    let sandbox = with_worker();
    fs::rename(sandbox.path("reader"), sandbox.path("alice")).expect("renamed");
    sandbox.output("certificates create --client reader");
    let sent: Revocations = sandbox.revoke_offline("certificates revoke reader").into_iter().collect();
    assert!(sent.covers_certificate(&sandbox.certificate("reader")));
    assert!(!sent.covers_certificate(&sandbox.certificate("alice")));
}

#[test]
fn access_rules_keep_their_encoding_line_endings_and_link() {
    let text = "\u{feff}# Größe\r\ncluster: silhouette\r\nrevoked:\r\n- 0123456789012345 # old\r\n";
    let encodings: [fn(&str) -> Vec<u8>; 3] = [
        |text| text.into(),
        |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for encode in encodings {
        let sandbox = with_worker();
        fs::remove_file(sandbox.path("access.yaml")).expect("removed");
        fs::write(sandbox.path("../rules.yaml"), encode(text)).expect("written");
        symlink("../rules.yaml", sandbox.path("access.yaml")).expect("linked");
        let entries = sandbox.revoke_offline("certificates revoke reader");
        let reader = sandbox.certificate("reader");
        let expected = format!("{text}- \"{}\"  # reader\r\n- \"{}\"  # reader\r\n", reader.fingerprint, entries[1]);
        assert_eq!(sandbox.read("../rules.yaml"), encode(&expected));
        assert!(sandbox.revoked_on_nodes().covers_certificate(&reader));
    }
}

#[test]
fn bad_input_changes_nothing() {
    let sandbox = with_worker();
    sandbox.output("token create --role reader");
    let token = sandbox.output("token list -o name").trim().replace("token/", "");
    let mistyped = |id: &str| format!("{}{}", if id.starts_with('0') { '1' } else { '0' }, &id[1..]);
    let fingerprint = sandbox.certificate("reader").fingerprint.to_string();
    let authority = Certificate::read_all("ca.crt", &sandbox.read("ca.crt")).expect("valid").remove(0).fingerprint;
    let files = || ["access.yaml", "issued.jsonl", "node-1/access.yaml"].map(|file| sandbox.read(file));
    let (before, now) = (files(), humantime::format_rfc3339_seconds(SystemTime::now()));
    for (arguments, named) in [
        ("certificates revoke reader wroker-w0".to_owned(), "did you mean worker-w0?"),
        ("certificates revoke nobody".to_owned(), "see silhouettectl certificates show"),
        (format!("certificates revoke {}", mistyped(&fingerprint)), "a fingerprint of reader"),
        (format!("certificates revoke {token}"), "token revoke"),
        (format!("certificates revoke {authority} --yes"), "certificates rotate"),
        ("certificates revoke reader a.example@2999-01-01T00:00:00Z".to_owned(), "in the future"),
        (format!("certificates revoke spiffe://silhouette/silhouette/node@{now} --yes"), "would revoke every node"),
        ("certificates revoke administrator".to_owned(), "create --client administrator"),
        ("certificates revoke node-1".to_owned(), "the cluster stops unless a majority remains"),
        ("certificates revoke reader --dir cert".to_owned(), "check --dir"),
        ("certificates revoke reader --cert tls.crt".to_owned(), "--cert and --key"),
        ("certificates revoke reader --token-file missing.token".to_owned(), "missing.token"),
        (format!("token revoke {}", mistyped(&token)), &format!("did you mean {token}")),
        (format!("token revoke {token} 12345"), "neither the id of a token"),
        (format!("token revoke {fingerprint}"), "certificates revoke"),
    ] {
        let error = sandbox.usage_error(&[], &arguments);
        assert!(error.contains(named) && files() == before, "{arguments}: {error}");
    }
    assert!(sandbox.output("certificates revoke node-1 --offline --dry-run").contains("revoked (dry run)"));
    assert_eq!(files(), before);

    fs::write(sandbox.path("access.yaml"), "cluster: silhouette\nrevoked: [\n").expect("written");
    assert!(sandbox.usage_error(&[], "certificates revoke reader --offline").contains("nothing was changed"));
    assert_eq!(files()[1..], before[1..]);
}

#[test]
fn an_unreachable_cluster_leaves_the_revocation_in_the_files_and_says_so() {
    let sandbox = with_worker();
    let failed = sandbox.run(&[], &format!("certificates revoke reader {IMPATIENT}"));
    let error = String::from_utf8_lossy(&failed.stderr);
    assert!(matches!(failed.status.code(), Some(4 | 124)) && failed.stdout.is_empty(), "{failed:?}");
    assert!(error.contains("only on nodes to which you copy") && error.contains("Repeat the command"), "{error}");
    assert!(sandbox.revoked_on_nodes().covers_certificate(&sandbox.certificate("reader")));
}

#[test]
fn tokens_are_revoked_by_their_ids_or_files() {
    let sandbox = with_worker();
    fs::write(sandbox.path("../w3.token"), sandbox.output("token create --worker w3")).expect("written");
    sandbox.output("token create --role reader");
    let uuid = "5D1E0C7A-93B4-4F6E-8A21-0C9D7B3E6F45";
    let entries = sandbox.revoke_offline(&format!("token revoke w3.token {uuid}"));
    assert_eq!(entries[1].to_string(), uuid.to_lowercase());
    assert_eq!(sandbox.revoked_on_nodes(), entries.into_iter().collect());
    assert_eq!(sandbox.token_statuses(), ["revoked", "valid"]);
    let repeated = sandbox.run(&[], &format!("token revoke w3.token {uuid} --offline"));
    assert_eq!(String::from_utf8_lossy(&repeated.stderr).matches("check the id").count(), 1, "{repeated:?}");
}

#[test]
fn without_a_folder_only_the_cluster_can_revoke() {
    let (sandbox, revoke) = (Sandbox::new(), "token revoke a123456789abcdef");
    assert!(sandbox.usage_error(&[], &format!("{revoke} --offline")).contains("there is none"));
    let failed = sandbox.run(&[], &format!("{revoke} {IMPATIENT}"));
    assert!(String::from_utf8_lossy(&failed.stderr).contains("no file has it"), "{failed:?}");
    assert!(!failed.status.success() && !sandbox.path("").exists());
}

#[test]
fn concurrent_revocations_lose_none() {
    let sandbox = with_worker();
    let ids: Vec<_> = (0..8).map(|number| format!("a{number:015}")).collect();
    std::thread::scope(|scope| {
        for id in &ids {
            scope.spawn(|| sandbox.output(&format!("token revoke {} --offline", *id)));
        }
    });
    assert_eq!(sandbox.revoked_on_nodes(), ids.into_iter().map(Revocation::Id).collect());
}
