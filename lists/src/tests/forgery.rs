//! Damaged or forged manifests, buckets and encodings are refused.

use std::sync::LazyLock;

use bytes::Bytes;
use proptest::prelude::*;
use prost::Message as _;
use silhouette_fuzz::{config, disturbed, within};
use silhouette_proto::{MAX_LIST_PARTS, v1};

use super::{Served, encode_round, fill, finish, list_of, plan, search, signing};
use crate::{
    KeyError, KeyKind, List, ListError, Manifest, PartDraft, PublicKey, SigningKey, bucket::Part, draft::envelope,
    merkle,
};

static KEY: LazyLock<SigningKey> = LazyLock::new(|| SigningKey::generate().unwrap());
static SIGNED: LazyLock<Served> = LazyLock::new(|| Served::new(domains(), "s/1", Some(signing(&KEY, 0))));

fn domains() -> List {
    list_of(KeyKind::Domain, (0..300).map(|number| (format!("site{number}.example"), number.to_string())))
}

fn content_of(served: &Served) -> Bytes {
    v1::ManifestEnvelope::decode(served.envelope.clone()).unwrap().manifest
}

fn with_flipped_byte(bytes: &[u8], index: usize) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    bytes[index] ^= 1 << (index % 8);
    bytes
}

#[test]
fn every_byte_of_a_manifest_is_checked_even_without_a_signature() {
    for envelope in [&SIGNED.envelope, &Served::new(domains(), "s/1", None).envelope] {
        for index in 0..envelope.len() {
            assert!(Manifest::read(with_flipped_byte(envelope, index).into()).is_err(), "byte {index}");
        }
        let with_unknown_field = [envelope, &[0x78, 1][..]].concat();
        assert!(Manifest::read(with_unknown_field.into()).is_err());
    }
}

#[test]
fn a_changed_manifest_with_a_new_checksum_fails_its_signature() {
    let mut forged = v1::ManifestEnvelope::decode(SIGNED.envelope.clone()).unwrap();
    let later = v1::Manifest { expires_ms: u64::MAX, ..v1::Manifest::decode(forged.manifest).unwrap() };
    forged.manifest = later.encode_to_vec().into();
    forged.checksum = blake3::hash(&forged.manifest).as_bytes().to_vec().into();
    let refusal = Manifest::read(forged.encode_to_vec().into()).unwrap_err();
    assert_eq!(refusal.to_string(), "the list's manifest is invalid: its signature is wrong");
}

#[test]
fn a_later_format_asks_for_an_update() {
    let manifest = v1::Manifest::decode(content_of(&SIGNED)).unwrap();
    let parts = vec![manifest.parts[0].clone(); MAX_LIST_PARTS + 1];
    for later in [
        v1::Manifest { format: 2, ..manifest.clone() },
        v1::Manifest { key_kind: 9, ..manifest.clone() },
        v1::Manifest { parts, ..manifest },
    ] {
        assert_eq!(Manifest::read(envelope(later.encode_to_vec(), None)).unwrap_err(), ListError::NewerFormat);
    }
}

#[test]
fn every_byte_of_every_bucket_is_checked_whatever_the_key() {
    let manifest = SIGNED.manifest();
    let mut refusals = Vec::new();
    // The second bucket is that of a listed key, of an absent one, of an invalid one, and of a dummy.
    for keys in [&["a.example", "site7.example"][..], &["a.example", "b.example"], &["a.example", "?"], &["a.example"]]
    {
        let length = manifest.parts[0].layout.bucket_bytes() as usize;
        for damage in 0..length + 3 {
            let search = search(&manifest, keys, 2);
            let mut buckets = SIGNED.fetch(&search).remove(0);
            let bucket = buckets.pop().flatten().unwrap();
            buckets.push(match damage.checked_sub(length) {
                None => Some(with_flipped_byte(&bucket, damage)),
                Some(0) => Some(bucket[..length - 1].to_vec()),
                Some(1) => Some([&bucket[..], &[0]].concat()),
                Some(_) => None,
            });
            refusals.push(search.finish(&[&buckets]).unwrap_err());
        }
    }
    refusals.dedup();
    assert!(matches!(refusals[..], [ListError::Inconsistent(_)]), "{refusals:?}");
}

#[test]
fn a_bucket_is_refused_in_the_place_of_another() {
    let (pairs, PartDraft { part }) = fill(&plan(domains()), 0);
    assert!(part.check(0, Some(&pairs[0].1)).is_ok() && part.check(1, Some(&pairs[0].1)).is_err());
}

#[test]
fn a_publisher_notices_a_spoiled_bucket_and_a_foreign_hint() {
    let (mut pairs, draft) = fill(&plan(domains()), 0);
    let (shape, encoding) = encode_round(&pairs);
    pairs.last_mut().unwrap().1[0] ^= 1;
    let (spoiled_shape, spoiled) = encode_round(&pairs);
    let problem = |shape: &v1::Shape, encoding| draft.check_encoding(shape, encoding).unwrap_err().problem;
    assert_eq!(problem(&spoiled_shape, &spoiled), "it does not hold the published buckets");
    assert_eq!(problem(&spoiled_shape, &encoding), "it differs from the round's description");
    let foreign_hint = v1::Shape { hint_digest: spoiled_shape.hint_digest, ..shape.clone() };
    assert_eq!(problem(&foreign_hint, &encoding), "the round's hint does not belong to it");
    assert_eq!(problem(&v1::Shape { expected_lookups: 2, ..shape }, &encoding), "it does not fit the list's buckets");
}

#[test]
fn keys_are_read_as_people_paste_them() {
    let public = KEY.public_key();
    assert_eq!(format!(" {}\r\n", public.to_string().to_uppercase()).parse(), Ok(public));
    let pem = format!("\u{feff}{}", KEY.to_pem().replace('\n', "\r\n"));
    assert_eq!(SigningKey::from_pem(&pem).unwrap().public_key(), public);
    let small_order = format!("01{}", "00".repeat(31));
    for (text, error) in [
        (" ", KeyError::Empty),
        (&pem, KeyError::Private),
        (&public.to_string()[2..], KeyError::NotPublic),
        ("undefined", KeyError::NotPublic),
        (&small_order, KeyError::NotPublic),
    ] {
        assert_eq!(text.parse::<PublicKey>(), Err(error));
    }
    assert_eq!(SigningKey::from_pem(&public.to_string()).unwrap_err(), KeyError::NotPrivate);
}

proptest! {
    #![proptest_config(config(1000))]

    #[test]
    fn a_disturbed_envelope_is_refused_or_unchanged(bytes in disturbed(Just(SIGNED.envelope.to_vec()))) {
        if let Ok(manifest) = within(1 << 20, || Manifest::read(bytes.clone().into())) {
            // Cutting off the signature leaves an unsigned list.
            prop_assert!(bytes == SIGNED.envelope || manifest.signature().is_none() && SIGNED.envelope.starts_with(&bytes));
        }
    }

    /// A server can give an unsigned manifest any content, with a checksum that matches.
    #[test]
    fn no_manifest_makes_a_reader_panic_or_allocate_much(content in disturbed(Just(content_of(&SIGNED).to_vec()))) {
        let served = &*SIGNED;
        within(4 << 20, || {
            if let Ok(manifest) = Manifest::read(envelope(content, None)) {
                let search = search(&manifest, &["www.site7.example"], 2);
                let buckets = served.fetch(&search);
                finish(search, &buckets).ok();
            }
        });
    }

    /// It can also give such a list any buckets, with a root that matches.
    #[test]
    fn no_bucket_makes_a_reader_panic(changes in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 0..200)) {
        let manifest = SIGNED.manifest();
        let (part, key) = (manifest.parts[0], manifest.index.salt.hash(b"site7.example"));
        let number = part.layout.bucket_of(part.salt.place(key).spot);
        let mut bucket = SIGNED.encodings[0].get(&number.to_le_bytes()).unwrap();
        for (index, byte) in changes {
            *index.get_mut(&mut bucket) = byte;
        }
        let (content, path) = bucket.split_at(part.layout.content_bytes() as usize);
        let part = Part { root: merkle::root_of(&part.salt, number, content, path), ..part };
        if let Some(value) = part.check(number, Some(&bucket))?.find(key) {
            prop_assert!(value.len() <= part.layout.value_bytes as usize);
        }
    }
}
