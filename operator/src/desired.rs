//! The part of a `SilhouetteCluster` that planning depends on.

use std::collections::BTreeMap;

use kube::ResourceExt as _;
use serde_json::Value;
use silhouette_proto::default_budget_bytes;

use crate::{
    api::{ByteQuantity, InvalidAnnotation, Plaintext, RoundLimits, SilhouetteCluster, TlsMode},
    ids::{ClusterId, InstanceId, MemberId, Ordinal, Uid},
    labels::{PAUSE, REPLACE_MEMBER, START_AGAIN_WITHOUT, ZONE},
    resources::SERVER_CONTAINER,
};

/// Maximum number of voters, as in the validation rule of `spec.replicas`.
pub const MAX_VOTERS: u32 = 5;

/// The desired state of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Desired {
    /// The resource's name; pods are `<name>-<ordinal>`.
    pub name: String,
    pub namespace: String,
    /// The resource's uid. A new cluster's id derives from it and from the disk.
    pub uid: Uid,
    /// Voters: 1, 3 or 5.
    pub replicas: u32,
    /// The size of each volume, in bytes.
    pub volume_bytes: u64,
    /// The memory that each node is to offer for rounds, in bytes.
    pub memory_bytes: u64,
    /// The `StorageClass` of the volumes; `None` accepts any.
    pub storage_class: Option<String>,
    /// Whether `scheduling.topology` names zones.
    pub spreads_over_zones: bool,
    /// Whether no pods are to run.
    pub hibernated: bool,
    /// `silhouette.dev/pause-reconciliation`: whether nothing may be changed.
    pub paused: bool,
    /// `silhouette.dev/replace-member`: this member's volume is permanently lost and may be replaced.
    pub replace_member: Option<LostMember>,
    /// `silhouette.dev/start-again-without`: the data of this cluster is lost, and a new one may be founded.
    pub start_again_without: Option<ClusterId>,
    /// Whether nodes accept plaintext beside TLS; `None` means that they have no TLS.
    pub tls: Option<Plaintext>,
    /// The limits of rounds that the spec sets, by their names in the nodes' configuration.
    pub limits: BTreeMap<String, u64>,
}

/// A member that the user has declared lost, as `CLUSTER-ID/NUMBER` or `NUMBER`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostMember {
    /// `None` means whichever cluster the resource has.
    pub cluster: Option<ClusterId>,
    pub member: MemberId,
}

impl Desired {
    /// The ordinals of the desired voters.
    pub fn ordinals(&self) -> impl Iterator<Item = Ordinal> + use<> {
        (0..self.replicas).map(Ordinal)
    }

    /// Whether the spec asks for a voter with this ordinal.
    pub fn wants(&self, ordinal: Ordinal) -> bool {
        ordinal.0 < self.replicas
    }

    /// The ID of a cluster that is founded for this resource on an empty disk. It is the same on each attempt and
    /// differs between disks, so two clusters never share an ID, even if the status was lost. It also differs on a disk
    /// that was restored to its empty state, once the user has given up the first cluster.
    pub fn new_cluster_id(&self, disk: &InstanceId) -> ClusterId {
        let mut hasher = blake3::Hasher::new_derive_key("silhouette.dev v1 operator cluster id");
        hasher.update(self.uid.0.as_bytes());
        hasher.update(b"\0on\0");
        hasher.update(disk.0.as_bytes());
        if let Some(lost) = &self.start_again_without {
            hasher.update(b"\0without\0");
            hasher.update(lost.0.as_bytes());
        }
        ClusterId(hex::encode(&hasher.finalize().as_bytes()[..16]))
    }

    /// The name of the pod with this ordinal.
    pub fn pod(&self, ordinal: Ordinal) -> String {
        format!("{}-{ordinal}", self.name)
    }
}

impl SilhouetteCluster {
    /// Extracts what planning depends on.
    pub fn desired(&self) -> Result<Desired, InvalidAnnotation> {
        Ok(Desired {
            name: self.name_any(),
            namespace: self.namespace().unwrap_or_default(),
            uid: Uid(self.uid().unwrap_or_default()),
            replicas: self.spec.replicas,
            // The API server refuses other quantities. Volumes are never smaller than asked for, so 0 changes nothing.
            volume_bytes: self.spec.storage.size.bytes().unwrap_or_default(),
            memory_bytes: self.memory_for_rounds().unwrap_or(u64::MAX),
            storage_class: self.spec.storage.storage_class_name.clone(),
            spreads_over_zones: self.spec.scheduling.topology.iter().any(|topology| topology.key == ZONE),
            hibernated: self.spec.hibernated.unwrap_or_default(),
            paused: self.paused()?,
            replace_member: self.replace_member()?,
            start_again_without: self.start_again_without()?,
            tls: (self.spec.tls.mode != TlsMode::Disabled).then_some(self.spec.tls.plaintext.unwrap_or_default()),
            limits: self.spec.rounds.limits.as_ref().map_or_default(RoundLimits::changeable),
        })
    }

    /// The budget that a node gets from the spec, in which `podTemplate` has the last word. `None` if it cannot be read.
    fn memory_for_rounds(&self) -> Option<u64> {
        let template = self.spec.pod_template.0.get("spec").unwrap_or(&Value::Null);
        let server = named(&template["containers"], SERVER_CONTAINER);
        let variable =
            named(&server["env"], "SILHOUETTE__MEMORY__BUDGET_BYTES")["value"].as_str().map(ByteQuantity::from);
        let limit = server["resources"]["limits"]["memory"].as_str().map(ByteQuantity::from);
        let limit = limit.as_ref().unwrap_or(&self.spec.resources.memory).bytes().ok()?;
        match variable.as_ref().or(self.spec.rounds.max_bytes.as_ref()) {
            Some(budget) => Some(budget.bytes().ok()?.min(limit)),
            None => Some(default_budget_bytes(limit)),
        }
    }

    fn paused(&self) -> Result<bool, InvalidAnnotation> {
        let paused = self.parse(PAUSE, "true or false", |value| value.parse().ok())?;
        Ok(paused.unwrap_or_default())
    }

    fn replace_member(&self) -> Result<Option<LostMember>, InvalidAnnotation> {
        self.parse(REPLACE_MEMBER, "status.clusterId, a slash, and a member's number from status.members", |value| {
            let (cluster, number) = value.split_once('/').map_or((None, value), |(id, number)| (Some(id), number));
            let member = number.parse().ok().filter(|number| *number > 0 && cluster != Some("")).map(MemberId)?;
            Some(LostMember { cluster: cluster.map(ClusterId::from), member })
        })
    }

    fn start_again_without(&self) -> Result<Option<ClusterId>, InvalidAnnotation> {
        self.parse(START_AGAIN_WITHOUT, "the cluster's ID from status.clusterId", |value| {
            (!value.is_empty()).then(|| ClusterId::from(value))
        })
    }

    fn parse<T>(
        &self,
        name: &'static str,
        expected: &'static str,
        read: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, InvalidAnnotation> {
        let Some(value) = self.annotations().get(name) else { return Ok(None) };
        read(value).map(Some).ok_or_else(|| InvalidAnnotation { name, value: value.clone(), expected })
    }
}

/// The element of a list that has this name, or else null.
fn named<'a>(list: &'a Value, name: &str) -> &'a Value {
    list.as_array().into_iter().flatten().find(|element| element["name"] == name).unwrap_or(&Value::Null)
}

#[cfg(test)]
mod tests {
    use kube::api::ObjectMeta;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_cluster_id_is_stable_across_attempts_and_differs_between_clusters() {
        let desired = Desired {
            name: "demo".to_owned(),
            namespace: String::new(),
            uid: "u1".into(),
            replicas: 3,
            volume_bytes: 1 << 30,
            memory_bytes: default_budget_bytes(2 << 30),
            storage_class: None,
            spreads_over_zones: false,
            hibernated: false,
            paused: false,
            replace_member: None,
            start_again_without: None,
            tls: None,
            limits: [].into(),
        };
        let disk = InstanceId::from("d1");
        let first = desired.new_cluster_id(&disk);
        assert_eq!(first, desired.new_cluster_id(&disk));
        assert_ne!(first, desired.new_cluster_id(&"d2".into()));
        let again = Desired { start_again_without: Some(first.clone()), ..desired.clone() };
        assert_ne!(first, again.new_cluster_id(&disk));
        assert_ne!(first, Desired { uid: "u2".into(), ..desired }.new_cluster_id(&disk));
    }

    fn annotated(name: &str, value: &str) -> SilhouetteCluster {
        let spec = json!({
            "replicas": 5,
            "image": { "name": "silhouette-server:0.9.0" },
            "storage": { "size": "1Gi" },
            "tls": { "mode": "Disabled" },
        });
        let mut cluster = SilhouetteCluster::new("demo", serde_json::from_value(spec).expect("it is a spec"));
        let annotations = Some([(name.to_owned(), value.to_owned())].into());
        cluster.metadata = ObjectMeta { uid: Some("u1".to_owned()), annotations, ..cluster.metadata };
        cluster
    }

    #[test]
    fn the_desired_state_comes_from_the_spec_and_the_annotations() {
        let desired = annotated(REPLACE_MEMBER, "7").desired().expect("7 is a number");
        let expected = Desired {
            name: "demo".to_owned(),
            namespace: String::new(),
            uid: "u1".into(),
            replicas: 5,
            volume_bytes: 1 << 30,
            memory_bytes: default_budget_bytes(2 << 30),
            storage_class: None,
            spreads_over_zones: false,
            hibernated: false,
            paused: false,
            replace_member: Some(LostMember { cluster: None, member: MemberId(7) }),
            start_again_without: None,
            tls: None,
            limits: [].into(),
        };
        assert_eq!(desired, expected);
        let desired = annotated(REPLACE_MEMBER, "c1/7").desired().expect("c1 is an id");
        assert_eq!(desired.replace_member, Some(LostMember { cluster: Some("c1".into()), member: MemberId(7) }));
        let desired = annotated(START_AGAIN_WITHOUT, "c1").desired().expect("c1 is an id");
        assert_eq!(desired.start_again_without, Some("c1".into()));
        assert!(annotated(PAUSE, "true").desired().expect("it is paused").paused);
        assert_eq!(annotated("other.example/note", "7").desired().expect("none is ours").replace_member, None);
    }

    #[test]
    fn the_memory_for_rounds_follows_the_last_place_that_sets_it() {
        let mut cluster = annotated("other.example/note", "");
        let with_server = |cluster: &mut SilhouetteCluster, mut server: Value| {
            server["name"] = json!(SERVER_CONTAINER);
            cluster
                .spec
                .pod_template
                .0
                .insert("spec".to_owned(), json!({ "containers": [{ "name": "sidecar" }, server] }));
            cluster.memory_for_rounds()
        };
        assert_eq!(
            with_server(&mut cluster, json!({ "resources": { "limits": { "memory": "1G" } } })),
            Some(700_000_000)
        );
        cluster.spec.rounds.max_bytes = Some("500M".into());
        assert_eq!(with_server(&mut cluster, json!({})), Some(500_000_000));
        let variables = json!([{ "name": "SILHOUETTE__MEMORY__BUDGET_BYTES", "value": "300000000" }]);
        assert_eq!(with_server(&mut cluster, json!({ "env": variables })), Some(300_000_000));
    }

    #[test]
    fn an_invalid_value_is_reported_with_its_name() {
        for (name, value) in [
            (REPLACE_MEMBER, "0"),
            (REPLACE_MEMBER, "/3"),
            (REPLACE_MEMBER, "demo-1"),
            (START_AGAIN_WITHOUT, ""),
            (PAUSE, "yes"),
        ] {
            let refusal = annotated(name, value).desired().expect_err(value);
            assert_eq!((refusal.name, refusal.value.as_str()), (name, value));
        }
    }
}
