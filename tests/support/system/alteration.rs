//! Alters one field of an encoded message. The fields come from the protocol's descriptors, so a new one is altered too.

use std::sync::LazyLock;

use bytes::{Buf as _, Bytes};
use prost::{
    Message as _,
    encoding::{WireType, decode_key, decode_varint, encode_key, encode_varint},
};
use prost_types::{FieldDescriptorProto, FileDescriptorSet, field_descriptor_proto::Type};
use silhouette_proto::{FILE_DESCRIPTOR_SET, v1::ManifestEnvelope};

static PROTOCOL: LazyLock<FileDescriptorSet> =
    LazyLock::new(|| FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("the descriptors are valid"));

const ENVELOPE: &str = "ManifestEnvelope";

/// How many bytes of a field are inverted. Fewer might only change the noise of an answer.
const INVERTED_BYTES: usize = 16;

/// The removal or change of one field, at any depth.
#[derive(Debug, Clone)]
pub struct Alteration {
    /// The message at each level, and its field that leads on.
    path: Vec<(String, FieldDescriptorProto)>,
    removes: bool,
}

impl Alteration {
    /// The removal and the change of every field of a message, including those within a manifest.
    pub fn all_of(message: &str) -> Vec<Self> {
        let declared = PROTOCOL.file.iter().flat_map(|file| &file.message_type).find(|other| other.name() == message);
        let mut all = Vec::new();
        for field in declared.iter().flat_map(|declared| &declared.field) {
            let step = (message.to_owned(), field.clone());
            let inner = match (message, field.name()) {
                ("GetShapeResponse", "manifest") => Some(ENVELOPE),
                (ENVELOPE, "manifest") => Some("Manifest"),
                _ => field.type_name().rsplit('.').next().filter(|_| field.r#type() == Type::Message),
            };
            all.push(Self { path: vec![step.clone()], removes: true });
            if field.r#type() != Type::Message {
                all.push(Self { path: vec![step.clone()], removes: false });
            }
            for mut alteration in inner.map_or_default(Self::all_of) {
                alteration.path.insert(0, step.clone());
                all.push(alteration);
            }
        }
        all
    }

    /// The altered message. Like a forger, this gives an altered manifest a checksum that matches.
    #[expect(clippy::missing_panics_doc, reason = "a malformed message from a node fails the test")]
    pub fn apply(&self, message: Bytes) -> Bytes {
        let ((name, field), rest) = (&self.path[0], &self.path[1..]);
        let mut fields = split(message);
        let tag = field.number().cast_unsigned();
        let found = fields.iter().position(|(other, _)| *other == tag).map(|index| fields.remove(index).1);
        let is_number = !matches!(field.r#type(), Type::Bytes | Type::String | Type::Message);
        let altered = match found {
            Some(Value::Bytes(inner)) if !rest.is_empty() => {
                Some(Value::Bytes(Self { path: rest.to_vec(), removes: self.removes }.apply(inner)))
            }
            _ if self.removes || !rest.is_empty() => None,
            Some(Value::Number(number)) => Some(Value::Number(number ^ 1)),
            Some(Value::Bytes(bytes)) => Some(Value::Bytes(change(&bytes, field.r#type() == Type::String))),
            None if is_number => Some(Value::Number(1)),
            None => Some(Value::Bytes(Bytes::from_static(b"1"))),
        };
        fields.extend(altered.map(|value| (tag, value)));
        fields.sort_by_key(|(tag, _)| *tag);
        let message = join(fields);
        if name != ENVELOPE || rest.is_empty() {
            return message;
        }
        let envelope = ManifestEnvelope::decode(message).expect("only the manifest has changed");
        let checksum = blake3::hash(&envelope.manifest).as_bytes().to_vec().into();
        ManifestEnvelope { checksum, ..envelope }.encode_to_vec().into()
    }
}

impl std::fmt::Display for Alteration {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<_> = self.path.iter().map(|(_, field)| field.name()).collect();
        write!(f, "{} {}.{}", if self.removes { "removing" } else { "changing" }, self.path[0].0, names.join("."))
    }
}

/// The protocol has no fields of a fixed width.
enum Value {
    Number(u64),
    Bytes(Bytes),
}

fn change(bytes: &[u8], is_text: bool) -> Bytes {
    let mut bytes = bytes.to_vec();
    let (count, bits) = if is_text { (1, 1) } else { (INVERTED_BYTES, 0xff) };
    bytes.iter_mut().rev().skip(usize::from(!is_text)).take(count).for_each(|byte| *byte ^= bits);
    bytes.into()
}

fn split(mut message: Bytes) -> Vec<(u32, Value)> {
    let mut fields = Vec::new();
    while message.has_remaining() {
        let (tag, wire_type) = decode_key(&mut message).expect("a node sent it");
        let number = decode_varint(&mut message).expect("a node sent it");
        let is_number = wire_type == WireType::Varint;
        fields.push((
            tag,
            if is_number { Value::Number(number) } else { Value::Bytes(message.split_to(number as usize)) },
        ));
    }
    fields
}

fn join(fields: Vec<(u32, Value)>) -> Bytes {
    let mut message = Vec::new();
    for (tag, value) in fields {
        match value {
            Value::Number(number) => {
                encode_key(tag, WireType::Varint, &mut message);
                encode_varint(number, &mut message);
            }
            Value::Bytes(bytes) => prost::encoding::bytes::encode(tag, &bytes, &mut message),
        }
    }
    message.into()
}
