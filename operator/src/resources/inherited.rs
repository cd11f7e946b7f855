//! Passes `spec.inheritedMetadata` on to objects.
//!
//! Objects that the operator applies simply include it. Claims and pods come from the StatefulSet's templates, of which
//! one is immutable and the other restarts all pods when it changes. So the operator patches them, and records in an
//! annotation which names it has set, to remove those that the spec no longer has.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    api::{InheritedMetadata, PodTemplate, SilhouetteClusterSpec},
    labels::{self, Labels},
};

/// The labels and annotations that objects inherit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Inherited(InheritedMetadata);

/// The content of the annotation [`labels::INHERITED`].
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Names {
    labels: Vec<String>,
    annotations: Vec<String>,
}

/// A change of the metadata of a claim or pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetadataPatch {
    pub name: String,
    /// The merge patch (RFC 7386). It contains the object's uid and version, so the API server refuses it if the object
    /// has changed or was replaced.
    pub patch: Value,
}

impl MetadataPatch {
    /// The patch that sets these fields of an object's metadata; `None` if there are none, or if it is being deleted.
    pub(super) fn of(present: &ObjectMeta, mut fields: Value) -> Option<Self> {
        if fields.is_null() || present.deletion_timestamp.is_some() {
            return None;
        }
        (fields["uid"], fields["resourceVersion"]) = (json!(present.uid), json!(present.resource_version));
        Some(Self { name: present.name.clone()?, patch: json!({ "metadata": fields }) })
    }
}

impl Inherited {
    pub(super) fn of(spec: &SilhouetteClusterSpec) -> Self {
        let mut metadata = spec.inherited_metadata.clone().unwrap_or_default();
        metadata.labels.retain(|name, _| !labels::OWN.contains(&name.as_str()));
        Self(metadata)
    }

    /// Without the names that the user's pod template sets, which takes precedence.
    pub(super) fn below(mut self, template: &PodTemplate) -> Self {
        let is_set = |part: &str, name: &str| {
            template.0.get("metadata").is_some_and(|metadata| metadata[part].get(name).is_some())
        };
        self.0.labels.retain(|name, _| !is_set("labels", name));
        self.0.annotations.retain(|name, _| !is_set("annotations", name));
        self
    }

    /// Adds them to an object that the operator applies.
    pub(super) fn add_to(&self, metadata: &mut ObjectMeta) {
        extend(&mut metadata.labels, self.0.labels.clone());
        extend(&mut metadata.annotations, self.0.annotations.clone());
    }

    /// Adds them to the template for objects that the operator patches.
    pub(super) fn add_to_template(&self, metadata: &mut ObjectMeta) {
        extend(&mut metadata.labels, self.0.labels.clone());
        extend(&mut metadata.annotations, self.annotations_with_names());
    }

    /// The fields of a merge patch for an existing object's metadata; null if it needs none.
    pub(super) fn changes(&self, present: &ObjectMeta) -> Value {
        let recorded = present.annotations.as_ref().and_then(|annotations| annotations.get(labels::INHERITED));
        let mut before: Names = recorded.and_then(|names| serde_json::from_str(names).ok()).unwrap_or_default();
        before.annotations.push(labels::INHERITED.to_owned());
        let mut fields = Value::Null;
        for (part, changes) in [
            ("labels", changes(present.labels.as_ref(), &before.labels, &self.0.labels)),
            ("annotations", changes(present.annotations.as_ref(), &before.annotations, &self.annotations_with_names())),
        ] {
            if !changes.is_empty() {
                fields[part] = Value::Object(changes);
            }
        }
        fields
    }

    fn annotations_with_names(&self) -> Labels {
        let InheritedMetadata { labels, annotations } = &self.0;
        let names =
            Names { labels: labels.keys().cloned().collect(), annotations: annotations.keys().cloned().collect() };
        let is_empty = labels.is_empty() && annotations.is_empty();
        let record = (!is_empty).then(|| (labels::INHERITED.to_owned(), json!(names).to_string()));
        annotations.clone().into_iter().chain(record).collect()
    }
}

fn extend(entries: &mut Option<Labels>, more: Labels) {
    if !more.is_empty() {
        entries.get_or_insert_default().extend(more);
    }
}

/// The entries to set, and null for those that were inherited `before` and are no longer wanted.
fn changes(present: Option<&Labels>, before: &[String], wanted: &Labels) -> Map<String, Value> {
    let present = |name: &String| present.and_then(|entries| entries.get(name));
    let names = before.iter().chain(wanted.keys()).filter(|name| present(name) != wanted.get(*name));
    names.map(|name| (name.clone(), json!(wanted.get(name)))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::from_value;

    use super::*;

    fn inherited(metadata: Value) -> Inherited {
        Inherited(from_value(metadata).expect("labels and annotations"))
    }

    #[test]
    fn an_object_that_inherits_nothing_needs_no_patch() {
        let present = from_value(json!({ "labels": { "team": "a" } })).expect("metadata");
        assert_eq!(inherited(json!({})).changes(&present), Value::Null);
    }

    #[test]
    fn only_names_that_were_inherited_are_removed() {
        let before = inherited(json!({ "labels": { "team": "a", "tier": "b" }, "annotations": { "backup": "no" } }));
        let mut present = from_value(json!({ "labels": { "mine": "c" } })).expect("metadata");
        before.add_to_template(&mut present);
        assert_eq!(before.changes(&present), Value::Null);
        let names = r#"{"annotations":[],"labels":["team"]}"#;
        assert_eq!(
            inherited(json!({ "labels": { "team": "z" } })).changes(&present),
            json!({
                "labels": { "team": "z", "tier": null },
                "annotations": { "backup": null, "silhouette.dev/inherited": names },
            })
        );
        assert_eq!(
            inherited(json!({})).changes(&present)["annotations"],
            json!({ "backup": null, "silhouette.dev/inherited": null })
        );
    }
}
