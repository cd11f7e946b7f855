//! Derives the `CustomResourceDefinition` from the types.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSON, JSONSchemaProps, JSONSchemaPropsOrArray, JSONSchemaPropsOrBool,
};
use kube::CustomResourceExt as _;
use serde_json::json;

use super::SilhouetteCluster;

/// Keeps tools from deleting the definition, and with it every cluster, because it is missing from their source: Argo CD
/// and Flux.
const NEVER_PRUNED: [(&str, &str); 2] =
    [("argocd.argoproj.io/sync-options", "Prune=false"), ("kustomize.toolkit.fluxcd.io/prune", "disabled")];

/// The `CustomResourceDefinition`, derived from the types.
pub fn definition() -> CustomResourceDefinition {
    let mut definition = SilhouetteCluster::crd();
    let annotations = NEVER_PRUNED.map(|(name, value)| (name.to_owned(), value.to_owned()));
    definition.metadata.annotations = Some(annotations.into());
    for version in &mut definition.spec.versions {
        if let Some(schema) = version.schema.as_mut().and_then(|schema| schema.open_api_v3_schema.as_mut()) {
            visit(schema, &mut normalize);
            set_status_default(schema);
        }
    }
    definition
}

/// The `CustomResourceDefinition` as YAML, for `kubectl apply`.
pub fn manifest() -> Result<String, serde_yaml::Error> {
    let yaml = serde_yaml::to_string(&definition())?;
    Ok(format!("# Generated from the types in operator/src/api by `make docs`; do not edit.\n{yaml}"))
}

/// Removes parts of a schema that Kubernetes warns about or interprets differently.
fn normalize(schema: &mut JSONSchemaProps) {
    // The API server drops an optional field that is null, unless the schema allows null. So null means absent.
    schema.nullable = None;
    // Kubernetes knows only signed formats; the ranges exclude negative numbers.
    schema.format = match schema.format.take().as_deref() {
        Some("uint32" | "uint64") => Some("int64".to_owned()),
        other => other.map(str::to_owned),
    };
}

/// Gives each new resource a status that says that the operator has not processed it yet. Otherwise tools that wait for
/// the resource could take it for finished. No other field of a status has a default.
fn set_status_default(schema: &mut JSONSchemaProps) {
    let Some(status) = schema.properties.as_mut().and_then(|properties| properties.get_mut("status")) else { return };
    visit(status, &mut |part| part.default = None);
    status.default = Some(JSON(json!({ "observedGeneration": -1 })));
}

/// Applies `change` to a schema and all its parts.
fn visit(schema: &mut JSONSchemaProps, change: &mut impl FnMut(&mut JSONSchemaProps)) {
    change(schema);
    for part in schema.properties.iter_mut().flat_map(|properties| properties.values_mut()) {
        visit(part, change);
    }
    if let Some(JSONSchemaPropsOrArray::Schema(items)) = &mut schema.items {
        visit(items, change);
    }
    if let Some(JSONSchemaPropsOrBool::Schema(values)) = &mut schema.additional_properties {
        visit(values, change);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Maximum size of the manifest, in bytes: `kubectl apply` cannot store more than 256 KiB in an annotation, and API
    /// servers decode the manifest at each start.
    const MAX_MANIFEST_BYTES: usize = 200 << 10;

    /// Schema of the one version.
    fn schema() -> JSONSchemaProps {
        let version = definition().spec.versions.remove(0);
        version.schema.and_then(|schema| schema.open_api_v3_schema).expect("it has a schema")
    }

    fn spec() -> JSONSchemaProps {
        schema().properties.and_then(|mut parts| parts.remove("spec")).expect("it has a spec")
    }

    #[test]
    fn the_manifest_stays_small() {
        let bytes = manifest().expect("it is YAML").len();
        assert!(bytes < MAX_MANIFEST_BYTES, "{bytes} bytes");
    }

    #[test]
    fn a_new_resource_has_a_default_status() {
        let status = schema().properties.and_then(|mut parts| parts.remove("status")).expect("it has a status");
        assert_eq!(status.default.map(|default| default.0), Some(json!({ "observedGeneration": -1 })));
        let fields = status.properties.expect("a status has fields");
        assert!(fields.values().all(|field| field.default.is_none()), "no other field has a default");
    }

    #[test]
    fn new_fields_have_no_default() {
        let mut sections = spec().properties.expect("a spec has sections");
        for name in ["access", "hibernated", "inheritedMetadata", "network", "security", "tls"] {
            visit(sections.get_mut(name).expect("it is a section"), &mut |part| {
                assert_eq!(part.default, None, "{name}");
            });
        }
    }

    #[test]
    fn every_string_list_and_map_of_a_spec_is_bounded() {
        let mut unbounded = Vec::new();
        visit(&mut spec(), &mut |part| {
            let bounded = match part.type_.as_deref() {
                Some("string") => part.max_length.is_some() || part.enum_.is_some(),
                Some("array") => part.max_items.is_some(),
                Some("object") => part.additional_properties.is_none() || part.max_properties.is_some(),
                Some("integer") => part.maximum.is_some() || part.x_kubernetes_validations.is_some(),
                _ => true,
            };
            if !bounded {
                unbounded.push(format!("{:?}: {:?}", part.type_, part.description));
            }
        });
        assert_eq!(unbounded, Vec::<String>::new());
    }

    #[test]
    fn every_field_is_described_and_none_is_a_boolean_or_a_fraction() {
        let mut wrong = Vec::new();
        visit(&mut schema(), &mut |part| {
            for (name, field) in part.properties.iter().flatten() {
                let kind = field.type_.as_deref();
                if field.description.is_none() && name != "spec" && name != "status" {
                    wrong.push(format!("{name} is not described"));
                }
                if matches!(kind, Some("boolean" | "number"))
                    && !["hibernated", "public", "publicDownloads", "suspend"].contains(&name.as_str())
                {
                    wrong.push(format!("{name} is a {kind:?}"));
                }
            }
        });
        assert_eq!(wrong, Vec::<String>::new());
    }

    #[test]
    fn the_schema_has_no_nulls_and_only_formats_that_kubernetes_knows() {
        visit(&mut schema(), &mut |part| {
            assert!(
                matches!(part.format.as_deref(), None | Some("int32" | "int64" | "date-time")),
                "{:?}",
                part.format
            );
            assert_eq!(part.nullable, None);
            assert!(part.any_of.is_none() && part.one_of.is_none(), "{:?} has alternatives", part.description);
        });
    }

    #[test]
    fn every_rule_has_a_message_and_no_pattern_preempts_it() {
        visit(&mut schema(), &mut |part| {
            assert_eq!(part.pattern, None);
            for rule in part.x_kubernetes_validations.iter().flatten() {
                let message = rule.message.as_deref().unwrap_or_default();
                assert!(message.contains(' ') && !message.ends_with('.'), "{:?} has no message", rule.rule);
            }
        });
    }
}
