//! People's own gRPC clients keep working. They set fewer fields than our programs, so those cannot stand in for them.
//!
//! The client here is grpcurl with the `.proto` files of the last release, so it can neither send nor read a later field.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use prost::Message as _;
use prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorSet};
use serde_json::{Deserializer, Value, json};
use silhouette_harness::{
    binaries::Version, cluster::Cluster, command::output, configuration::Configuration, waiting::eventually,
};
use silhouette_proto::{FILE_DESCRIPTOR_SET, content_digest, pair_digest};
use silhouette_tests::documentation::session::tools;
use tempfile::TempDir;

/// The interface of the last release.
struct Interface(TempDir);

impl Interface {
    async fn released() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let script = r#"git archive "$1:proto" silhouette | tar -xf - -C "$2" && cd "$2" &&
            "$3" $(printf -- '-proto %s ' silhouette/v1/*.proto) -protoset-out descriptors describe"#;
        let mut command = Command::new("sh");
        command.args(["-c", script, "sh", Version::Released.commit().context("a release has a commit")?]);
        command.arg(folder.path()).arg(tools()?.join("grpcurl"));
        command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
        let compiled = output(command, "").await?;
        ensure!(compiled.status.success(), "{}", String::from_utf8_lossy(&compiled.stderr));
        Ok(Self(folder))
    }

    fn descriptors(&self) -> PathBuf {
        self.0.path().join("descriptors")
    }
}

/// A line for each method, field and value of an enum, with all that generated code depends on.
fn declarations(descriptors: &[u8]) -> Result<BTreeSet<String>> {
    fn add(lines: &mut BTreeSet<String>, scope: &str, messages: &[DescriptorProto], enums: &[EnumDescriptorProto]) {
        for each in enums {
            let name = each.name();
            lines
                .extend(each.value.iter().map(|value| format!("{scope}.{name}.{} = {}", value.name(), value.number())));
        }
        for message in messages {
            let scope = format!("{scope}.{}", message.name());
            for field in &message.field {
                let oneof = field.oneof_index.map(|index| message.oneof_decl[index as usize].name());
                let kind = (field.label(), field.r#type(), field.type_name(), oneof);
                lines.insert(format!("{scope}.{} = {} {kind:?}", field.name(), field.number()));
            }
            add(lines, &scope, &message.nested_type, &message.enum_type);
        }
    }
    let mut lines = BTreeSet::new();
    for file in FileDescriptorSet::decode(descriptors)?.file {
        add(&mut lines, file.package(), &file.message_type, &file.enum_type);
        for (service, call) in file.service.iter().flat_map(|of| of.method.iter().map(|call| (of.name(), call))) {
            let kind = (call.input_type(), call.client_streaming(), call.output_type(), call.server_streaming());
            lines.insert(format!("{service}/{} {kind:?}", call.name()));
        }
    }
    Ok(lines)
}

#[tokio::test]
async fn every_released_method_and_field_keeps_its_name_number_and_type() -> Result<()> {
    let current = declarations(FILE_DESCRIPTOR_SET)?;
    let released = declarations(&fs::read(Interface::released().await?.descriptors())?)?;
    let lost: Vec<_> = released.difference(&current).collect();
    ensure!(!released.is_empty() && lost.is_empty(), "the release had {lost:#?}");
    Ok(())
}

struct OwnClient {
    interface: Interface,
    address: String,
}

impl OwnClient {
    /// Sends these messages, and returns the last one of the answer.
    async fn stream(&self, method: &str, messages: &[Value]) -> Result<Value> {
        let mut command = Command::new(tools()?.join("grpcurl"));
        command.args(["-plaintext", "-max-time=60", "-d=@", "-protoset"]).arg(self.interface.descriptors());
        command.arg(&self.address).arg(format!("silhouette.v1.{method}"));
        let input: String = messages.iter().map(Value::to_string).collect();
        let answer = output(command, &input).await?;
        ensure!(answer.status.success(), "{method} {input}: {}", String::from_utf8_lossy(&answer.stderr));
        Ok(Deserializer::from_slice(&answer.stdout).into_iter().last().context("there is no answer")??)
    }

    async fn call(&self, method: &str, request: Value) -> Result<Value> {
        self.stream(method, &[request]).await
    }

    /// Makes a Ready round in both ways of publishing, and returns its uid. The spec gets this flag, if any.
    async fn publish(&self, id: &str, flag: Option<&str>) -> Result<Value> {
        let mut start = json!({ "roundId": id, "spec": { "workerCount": 3 } });
        if let Some(flag) = flag {
            start["spec"][flag] = true.into();
        }
        let uid = self.call("Rounds/StartRound", start).await?["round"]["roundUid"].take();
        let pairs = |key| json!([{ "key": STANDARD.encode(key), "value": STANDARD.encode("1") }]);
        self.call("Rounds/PublishBatch", json!({ "roundUid": uid, "worker": "w0", "pairs": pairs("a") })).await?;
        let digest = STANDARD.encode(content_digest(&mut [pair_digest(b"b", b"1")]));
        let upload = [
            json!({ "header": { "roundUid": uid, "worker": "w1", "uploadId": STANDARD.encode([1; 16]) } }),
            json!({ "chunk": { "pairs": pairs("b") } }),
            json!({ "commit": { "chunks": 1, "pairs": 1, "digest": digest } }),
        ];
        assert_eq!(self.stream("Rounds/PublishValues", &upload).await?, json!({ "published": {} }));
        self.call("Rounds/SealRound", json!({ "roundUid": uid })).await?;
        eventually("the round is Ready", async || {
            let round = self.call("Rounds/GetRound", json!({ "roundId": id })).await?["round"].take();
            ensure!(round["phase"] == "PHASE_READY" && round["workersPublished"] == 2, "{round}");
            Ok(())
        })
        .await?;
        Ok(uid)
    }

    /// Checks that this request describes that round, and that its files can be fetched.
    async fn reads(&self, request: Value, uid: &Value) -> Result<()> {
        let shape = self.call("Retrieval/GetShape", request).await?["shape"].take();
        assert_eq!(&shape["roundUid"], uid);
        let file = json!({ "roundUid": uid, "encodingDigest": shape["encodingDigest"] });
        assert_eq!(self.call("Retrieval/DownloadEncoding", file.clone()).await?["totalBytes"], shape["encodingBytes"]);
        if shape["plain"] != true {
            assert_eq!(self.call("Retrieval/GetHint", file).await?["totalBytes"], shape["hintBytes"]);
        }
        Ok(())
    }

    /// The ids of all rounds.
    async fn rounds(&self) -> Result<Vec<Value>> {
        let listed = self.call("Rounds/ListRounds", json!({})).await?;
        Ok(listed["rounds"].as_array().into_iter().flatten().map(|round| round["roundId"].clone()).collect())
    }

    async fn delete(&self, uid: &Value) -> Result<()> {
        self.call("Rounds/DeleteRound", json!({ "roundUid": uid })).await.map(drop)
    }

    /// An ordinary round may have an id that looks like that of a list.
    async fn uses_rounds(&self) -> Result<()> {
        for method in ["Cluster/GetIdentity", "Cluster/GetStatus", "Cluster/ListMembers"] {
            self.call(method, json!({})).await?;
        }
        let uid = self.publish("levels/1", None).await?;
        self.reads(json!({ "roundId": "levels/1" }), &uid).await?;
        self.reads(json!({ "roundUid": uid }), &uid).await?;
        assert_eq!(self.rounds().await?, ["levels/1"]);
        self.delete(&uid).await
    }

    /// Only a plain round needs `accepts_plain`.
    async fn uses_series_and_plain_rounds(&self) -> Result<()> {
        let first = self.publish("daily/1", Some("smallHint")).await?;
        let second = self.publish("daily/2", Some("smallHint")).await?;
        for request in [json!({ "roundId": "daily/2" }), json!({ "roundUid": second }), json!({ "series": "daily" })] {
            self.reads(request, &second).await?;
        }
        self.delete(&second).await?;
        self.reads(json!({ "series": "daily" }), &first).await?;
        let request =
            json!({ "rounds": ["daily/*"], "acceptsHashed": true, "acceptsRefusals": true, "acceptsFounding": true });
        let catalogue = self.call("Mirroring/GetCatalogue", request).await?;
        assert_eq!(catalogue["rounds"][0]["roundUid"], first);
        self.delete(&first).await?;

        let plain = self.publish("plain", Some("plain")).await?;
        self.reads(json!({ "roundId": "plain", "acceptsPlain": true }), &plain).await?;
        self.delete(&plain).await
    }

    /// Ordinary rounds may be named like lists, and deleting one of them is not a rollback.
    async fn deletes_ordinary_rounds_conditionally(&self) -> Result<()> {
        let mut uids = Vec::new();
        for id in ["steps/1", "steps/2", "steps/3"] {
            uids.push(self.publish(id, None).await?);
        }
        let open = json!({ "roundId": "steps/4", "spec": { "workerCount": 1 } });
        uids.push(self.call("Rounds/StartRound", open).await?["round"]["roundUid"].take());
        // The last call repeats the one before it, as after a lost answer.
        for (deleted, kept) in [(3, 2), (1, 0), (1, 0)] {
            self.call("Rounds/DeleteRound", json!({ "roundUid": uids[deleted], "onlyIfKeptUid": uids[kept] })).await?;
        }
        assert_eq!(self.rounds().await?, ["steps/1", "steps/3"]);
        self.delete(&uids[0]).await?;
        self.delete(&uids[2]).await
    }

    /// A publisher that prunes for itself may keep any number of lists.
    async fn uses_hashed_lists(&self) -> Result<()> {
        let (ids, mut uids) = (["hashed/1", "hashed/2", "hashed/3", "hashed/4"], Vec::new());
        for id in ids {
            let uid = self.publish(id, Some("hashed")).await?;
            let attach = json!({ "roundUid": uid, "manifest": STANDARD.encode(id), "replacesUid": uids.last() });
            self.call("Rounds/AttachManifest", attach).await?;
            uids.push(uid);
        }
        assert_eq!(self.rounds().await?, ids);
        let in_service = json!({ "series": "hashed", "acceptsHashed": true });
        self.reads(in_service.clone(), &uids[3]).await?;
        self.call("Rounds/DeleteRound", json!({ "roundUid": uids[0], "unlessInService": true })).await?;
        // A rollback, and its repetition after a lost answer.
        for _ in 0..2 {
            self.call("Rounds/DeleteRound", json!({ "roundUid": uids[3], "onlyIfKeptUid": uids[2] })).await?;
        }
        self.reads(in_service, &uids[2]).await?;
        // The same condition also lets a publisher prune safely.
        self.call("Rounds/DeleteRound", json!({ "roundUid": uids[1], "onlyIfKeptUid": uids[2] })).await?;
        assert_eq!(self.rounds().await?, ["hashed/3"]);
        Ok(())
    }
}

/// Makes the calls of the release's clients at a node of this version.
async fn is_answered(node: Version) -> Result<()> {
    let cluster = Cluster::running(node, 1, Configuration::short_times()).await?;
    let client = OwnClient { interface: Interface::released().await?, address: cluster.endpoints().remove(0) };
    client.uses_rounds().await?;
    client.uses_series_and_plain_rounds().await?;
    client.deletes_ordinary_rounds_conditionally().await?;
    client.uses_hashed_lists().await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_current_node_answers_released_grpc_clients() -> Result<()> {
    is_answered(Version::Current).await
}

/// Shows that the test above demands only what the release did.
#[tokio::test(flavor = "multi_thread")]
async fn a_released_node_answers_its_own_grpc_clients() -> Result<()> {
    is_answered(Version::Released).await
}
