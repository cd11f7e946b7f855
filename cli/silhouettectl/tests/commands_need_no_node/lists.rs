//! Signing keys, and the mistakes that `series` finds before it calls a node.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
};

use serde_json::{Value, json};

use super::Sandbox;

/// The first key of RFC 8032, section 7.1, as OpenSSL writes it, and its public key.
const RFC_KEY: &str = "-----BEGIN PRIVATE KEY-----
MC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g
-----END PRIVATE KEY-----
";
const RFC_PUBLIC_KEY: &str = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";

#[test]
fn a_signing_key_is_secret_and_never_overwritten() {
    let sandbox = Sandbox::new();
    let (folder, public_key) = (sandbox.folder.path(), sandbox.output("series keygen list.key --quiet"));
    assert!(public_key.len() == 65 && public_key.trim_end().bytes().all(|digit| digit.is_ascii_hexdigit()));
    let written = fs::read(folder.join("list.key")).expect("the key");
    assert_eq!(fs::metadata(folder.join("list.key")).expect("the key").permissions().mode() & 0o777, 0o600);
    assert_eq!(sandbox.output("series public-key list.key"), public_key);

    symlink("elsewhere", folder.join("link.key")).expect("a link");
    for (arguments, remedy) in [
        ("list.key", "series public-key list.key"),
        ("link.key", "never overwritten"),
        ("missing/list.key", "its directory does not exist"),
        ("other.key -o name", "--output name"),
        ("-", "give the name of a file"),
    ] {
        let refused = sandbox.run(&[], &format!("series keygen {arguments}"));
        assert!(!refused.status.success() && refused.stdout.is_empty(), "{refused:?}");
        assert!(String::from_utf8_lossy(&refused.stderr).contains(remedy), "{refused:?}");
    }
    assert_eq!(fs::read(folder.join("list.key")).expect("the key"), written);
    assert_eq!(fs::read_dir(folder).expect("the folder").count(), 2, "a file was left behind");
    assert_ne!(sandbox.output("series keygen other.key"), public_key);
}

#[test]
fn a_key_from_openssl_is_accepted_with_a_warning_if_others_can_read_it() {
    let sandbox = Sandbox::new();
    let file = sandbox.folder.path().join("list.key");
    fs::write(&file, RFC_KEY).expect("a file");
    // Kubernetes mounts a Secret as a file of root that the pod's group may read.
    let is_of_root = fs::metadata(&file).expect("a file").uid() == 0;
    for (mode, is_secret) in [(0o600, true), (0o644, false), (0o440, is_of_root)] {
        fs::set_permissions(&file, Permissions::from_mode(mode)).expect("it is ours");
        let shown = sandbox.run(&[], "series public-key list.key -o json");
        let document: Value = serde_json::from_slice(&shown.stdout).expect("JSON");
        assert_eq!(document, json!({ "publicKey": RFC_PUBLIC_KEY }));
        assert_eq!(String::from_utf8_lossy(&shown.stderr).contains("chmod 600 list.key"), !is_secret, "{shown:?}");
    }
}

#[test]
fn a_bad_signing_key_is_reported_before_the_list_is_read() {
    let sandbox = Sandbox::new();
    fs::write(sandbox.folder.path().join("list.pub"), RFC_PUBLIC_KEY).expect("a file");
    for key in ["list.pub", "missing.key"] {
        let error = sandbox.usage_error(&[], &format!("series publish s --keys text --from no.txt --sign-with {key}"));
        assert!(error.starts_with(&format!("error: cannot read the signing key {key}")), "{error}");
    }
}

#[test]
fn an_empty_or_invalid_public_key_is_refused_and_not_printed() {
    let sandbox = Sandbox::new();
    for key in ["", "list.pub", &RFC_PUBLIC_KEY[1..], &RFC_KEY.replace(' ', "\t")] {
        let arguments = format!("series get s a.example --public-key {RFC_PUBLIC_KEY} --public-key {key}");
        let error = sandbox.usage_error(&[], &arguments);
        assert!(error.starts_with("error: --public-key: ") && !error.contains("MC4C"), "{error}");
    }
}

#[test]
fn the_variable_that_people_guess_for_a_public_key_is_named_as_ignored() {
    let sandbox = Sandbox::new();
    sandbox.output("series keygen list.key");
    let with_flag = format!("series get s a.example --timeout 1ms --public-key {RFC_PUBLIC_KEY}");
    for (arguments, is_warned) in [
        ("-q series get s a.example --timeout 1ms", true),
        ("-q series publish s --keys text --from no.txt --sign-with list.key", true),
        (&with_flag, false),
    ] {
        let output = sandbox.run(&[("SILHOUETTECTL_PUBLIC_KEY", RFC_PUBLIC_KEY)], arguments);
        let messages = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            messages.contains("SILHOUETTECTL_PUBLIC_KEY is ignored; pass --public-key"),
            is_warned,
            "{messages}"
        );
    }
}

#[test]
fn mistakes_in_a_download_are_refused_without_printing_credentials() {
    let sandbox = Sandbox::new();
    let address = sandbox.endpoint.local_addr().expect("it is bound");
    fs::write(sandbox.folder.path().join("list.txt"), "a.example\n").expect("a file");
    fs::write(sandbox.folder.path().join("token.txt"), "Accept: */*\n\nsecret-token\n").expect("a file");
    for (arguments, remedy) in [
        (format!("series publish s --from htps://user:secret@{address}/"), "not a valid http or https URL"),
        (format!("series publish s --from http://user:sec/secret@{address}/"), "%XX"),
        (format!("series publish s --from http://{address}/ --http-header-file token.txt"), "line 3 of token.txt"),
        (format!("series publish s --from http://{address}/ --http-header-file no.txt"), "cannot read no.txt"),
        (format!("series get s --from http://{address}/?key=secret"), "only series publish takes a URL"),
        ("series publish s --from list.txt --download-timeout 1m".to_owned(), "need --from with an http"),
    ] {
        let error = sandbox.usage_error(&[], &arguments);
        assert!(error.contains(remedy) && !error.contains("secret"), "{arguments}: {error}");
    }
}

#[test]
fn a_file_whose_name_looks_like_a_url_is_still_read() {
    let sandbox = Sandbox::new();
    let address = sandbox.endpoint.local_addr().expect("it is bound");
    let folder = sandbox.folder.path().join(format!("http:/{address}"));
    fs::create_dir_all(&folder).expect("a folder");
    fs::write(folder.join("list.txt"), "a.example\n").expect("a file");
    let error = sandbox.usage_error(&[], &format!("series publish s --from http://{address}/list.txt --pairs 2"));
    assert!(error.contains("found 1 key instead of the 2"), "{error}");
}

#[test]
fn flags_that_a_hashed_list_cannot_use_are_refused_with_their_remedy() {
    let sandbox = Sandbox::new();
    fs::write(sandbox.folder.path().join("list.txt"), "a.example\n").expect("a file");
    for (flags, remedy) in [
        ("--format jsonl", "needs no flag"),
        ("--pairs 1", "--min-keys N"),
        ("--full-hint", "leave it out"),
        ("--value-type u64", "--column KEY,VALUE"),
        ("--fingerprint-bytes 4", "5..=16"),
    ] {
        let error = sandbox.usage_error(&[], &format!("series publish s --keys domain --from list.txt {flags}"));
        assert!(error.contains(remedy), "{flags}: {error}");
    }
}
