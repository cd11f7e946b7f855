//! `tests/known-answers.json` pins the format. Python and the client for browsers test its keys too.

use std::{collections::BTreeMap, sync::LazyLock};

use bytes::Bytes;
use prost::Message as _;
use serde::Deserialize;
use silhouette_proto::v1::ManifestEnvelope;

use super::{hit, search};
use crate::{KeyKind, Manifest, SigningKey, draft::envelope};

static KNOWN: LazyLock<KnownAnswers> =
    LazyLock::new(|| serde_json::from_str(include_str!("../../tests/known-answers.json")).unwrap());

#[derive(Deserialize)]
struct KnownAnswers {
    keys: Vec<Spelling>,
    list: KnownList,
}

#[derive(Deserialize)]
struct Spelling {
    kind: String,
    typed: String,
    normal: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct KnownList {
    private_key: String,
    public_key: String,
    envelope: String,
    /// The round's pairs.
    buckets: BTreeMap<String, String>,
    lookups: Vec<Lookup>,
}

#[derive(Deserialize)]
struct Lookup {
    typed: String,
    bucket: String,
    entry: Option<String>,
    value: Option<String>,
}

#[test]
fn keys_have_their_known_normal_forms() {
    for Spelling { kind, typed, normal } in &KNOWN.keys {
        let found = kind.parse::<KeyKind>().unwrap().normal_form(typed.as_bytes()).ok();
        assert_eq!(found.as_deref().map(String::from_utf8_lossy).as_deref(), normal.as_deref(), "{kind}: {typed:?}");
    }
}

#[test]
fn a_stored_list_gives_its_known_verdicts() {
    let list = &KNOWN.list;
    let manifest = Manifest::read(hex::decode(&list.envelope).unwrap().into()).unwrap();
    assert_eq!(manifest.signature().unwrap().signer.to_string(), list.public_key);
    for Lookup { typed, bucket, entry, value } in &list.lookups {
        let search = search(&manifest, &[typed], 0);
        assert_eq!(search.bucket_keys(), [hex::decode(bucket).unwrap()], "{typed}");
        let expected = entry.as_ref().zip(value.as_ref()).map(|(entry, value)| hit(entry, value));
        assert_eq!(search.finish(&[hex::decode(&list.buckets[bucket]).ok()]).unwrap(), [expected], "{typed}");
    }
}

#[test]
fn a_key_file_of_openssl_gives_the_known_signature() {
    let list = &KNOWN.list;
    let (key, known) =
        (SigningKey::from_pem(&list.private_key).unwrap(), Bytes::from(hex::decode(&list.envelope).unwrap()));
    assert_eq!(*key.to_pem(), list.private_key);
    assert_eq!(envelope(ManifestEnvelope::decode(known.clone()).unwrap().manifest.to_vec(), Some(&key)), known);
}

#[test]
fn zz() {
    let pem = std::fs::read_to_string("/tmp/rfc.pem").unwrap();
    let key = SigningKey::from_pem(&pem).unwrap();
    let mut entries: Vec<(String, String)> =
        (0..40).map(|n| (format!("site{n}.hosting.example"), String::new())).collect();
    for (k, v) in [
        ("phishing.example", "phishing"),
        ("www.phishing.example", "covered"),
        ("xn--bcher-kva.example", "books"),
        ("login.bank.test", "fraud"),
        ("192.0.2.1", "scanner"),
    ] {
        entries.push((k.into(), v.into()));
    }
    let (buckets, draft) = super::list_of(KeyKind::Domain, entries).into_buckets(260).unwrap();
    let pairs: Vec<_> = buckets.pairs().collect();
    let (shape, _) = super::encode_round(&pairs);
    let envelope = draft
        .finish(
            "blocklist/1".into(),
            shape,
            silhouette_proto::v1::ValueType::Text,
            Some(crate::Signing { key: &key, signed_ms: 1_798_588_800_000, expires_ms: 1_799_193_600_000 }),
        )
        .unwrap();
    let manifest = Manifest::read(envelope.clone()).unwrap();
    let lookups: Vec<_> = ["https://WWW.Phishing.example/login", "a.b.site7.hosting.example", "site40.hosting.example", "hosting.example", "Bücher.example", "login.bank.test", "bank.test", "http://192.0.2.1/", "192.0.2.2"].iter().map(|typed| {
        let s = search(&manifest, &[typed], 0); let k = s.bucket_keys().remove(0);
        let h = s.finish(&[pairs.iter().find(|p| p.0 == k).map(|p| p.1.clone())]).unwrap().remove(0);
        serde_json::json!({"typed": typed, "bucket": hex::encode(k), "entry": h.as_ref().map(|h| String::from_utf8_lossy(&h.entry)), "value": h.as_ref().map(|h| String::from_utf8_lossy(&h.value))})
    }).collect();
    let buckets: BTreeMap<_, _> = pairs.iter().map(|(k, v)| (hex::encode(k), hex::encode(v))).collect();
    std::fs::write("/tmp/kat.json", serde_json::json!({"privateKey": pem, "publicKey": key.public_key().to_string(), "envelope": hex::encode(envelope), "buckets": buckets, "lookups": lookups}).to_string()).unwrap();
}
