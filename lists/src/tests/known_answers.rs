//! `tests/known-answers.json` pins the format. Python and the client for browsers test its keys too.

use std::{collections::BTreeMap, sync::LazyLock};

use bytes::Bytes;
use prost::Message as _;
use serde::Deserialize;
use silhouette_proto::v1::ManifestEnvelope;

use super::{finish, hit, search};
use crate::{KeyKind, Manifest, SigningKey, draft::envelope};

static KNOWN: LazyLock<KnownAnswers> =
    LazyLock::new(|| serde_json::from_str(include_str!("../../tests/known-answers.json")).unwrap());

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct KnownAnswers {
    keys: Vec<Spelling>,
    list: KnownList,
    further_lists: Vec<FurtherList>,
    refused_manifests: Vec<RefusedManifest>,
}

#[derive(Deserialize)]
struct FurtherList {
    envelope: String,
    /// The pairs of each part that the lookups need.
    parts: Vec<BTreeMap<String, String>>,
    lookups: Vec<FurtherLookup>,
}

#[derive(Deserialize)]
struct FurtherLookup {
    typed: String,
    /// One for each part.
    buckets: Vec<String>,
    entry: Option<String>,
    value: Option<String>,
}

#[derive(Deserialize)]
struct RefusedManifest {
    about: String,
    reason: String,
    envelope: String,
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
        assert_eq!(search.bucket_keys(), [[hex::decode(bucket).unwrap()]], "{typed}");
        let expected = entry.as_ref().zip(value.as_ref()).map(|(entry, value)| hit(entry, value));
        assert_eq!(search.finish(&[&[hex::decode(&list.buckets[bucket]).ok()]]).unwrap(), [expected], "{typed}");
    }
}

#[test]
fn stored_lists_of_urls_and_ranges_with_holes_and_in_parts_give_their_known_verdicts() {
    for list in &KNOWN.further_lists {
        let manifest = Manifest::read(hex::decode(&list.envelope).unwrap().into()).unwrap();
        for FurtherLookup { typed, buckets, entry, value } in &list.lookups {
            let search = search(&manifest, &[typed], 0);
            assert_eq!(search.bucket_keys().concat().iter().map(hex::encode).collect::<Vec<_>>(), *buckets, "{typed}");
            let found: Vec<_> =
                list.parts.iter().zip(buckets).map(|(part, key)| vec![hex::decode(&part[key]).ok()]).collect();
            let expected = entry.as_ref().zip(value.as_ref()).map(|(entry, value)| hit(entry, value));
            assert_eq!(finish(search, &found).unwrap(), [expected], "{typed}");
        }
    }
}

#[test]
fn stored_manifests_are_refused_for_their_known_reasons() {
    for RefusedManifest { about, reason, envelope } in &KNOWN.refused_manifests {
        assert_eq!(Manifest::read(hex::decode(envelope).unwrap().into()).expect_err(about).reason(), reason, "{about}");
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
