//! Generates files from the types, such as `crds/silhouetteclusters.yaml` and `docs/reference/silhouettecluster.md`, and checks
//! that they are up to date.

use std::fmt::Write as _;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSONSchemaProps, JSONSchemaPropsOrArray, JSONSchemaPropsOrBool,
};
use serde_json::{Map, Value, json};
use silhouette_pages::check;

use super::{SilhouetteCluster, definition, manifest};
use crate::labels::{REPLACE_MEMBER, ROTATE_CA, START_AGAIN_WITHOUT};

/// The example at the top of the page: required fields, and those that most users set.
const EXAMPLE: &str = "\
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
spec:
  replicas: 3
  image:
    name: registry.example/silhouette:0.11.0
  storage:
    size: 20Gi
  resources:
    memory: 4Gi
    cpu:
      request: \"2\"
  tls:
    mode: Managed
";

const BEGINNING: &str = "\
# SilhouetteCluster

<!-- Generated from the types in operator/src/api by `make docs`; do not edit. -->

This page lists every field of a SilhouetteCluster, the resource that describes a cluster for the operator to create and
maintain. Its API version is `silhouette.dev/v1alpha1`, and its short name is `slc`.
`kubectl explain slc.spec` shows the same reference. Another page describes how [the operator](operator.md) acts on it.

```yaml
";

const AFTER_EXAMPLE: &str = "\
```

`kubectl wait --for=condition=Ready slc/demo` waits until the cluster matches its spec, and
`kubectl scale slc/demo --replicas=5` changes the number of voters. With strict field validation, the default of
`kubectl`, the API server rejects unknown fields; otherwise it drops them. It rejects a resource that breaks a rule
below, and shows the rule as the error message.
";

/// The page.
fn page() -> String {
    let definition = definition();
    let version = definition.spec.versions.first().expect("there is one version");
    let schema = version.schema.as_ref().and_then(|schema| schema.open_api_v3_schema.as_ref());
    let schema = schema.expect("the version has a schema");
    let mut page = format!("{BEGINNING}{EXAMPLE}{AFTER_EXAMPLE}");
    write_rules(&mut page, &rules(schema));
    for part in ["spec", "status"] {
        write_field(&mut page, part, &properties(schema)[part], part == "spec");
    }
    write_columns(&mut page, version.additional_printer_columns.as_deref().unwrap_or_default());
    write_annotations(&mut page);
    page
}

/// Describes a field, and then the fields below it. Each has a heading, so that links and the manual's search can lead to it.
fn write_field(page: &mut String, path: &str, field: &JSONSchemaProps, is_required: bool) {
    let item: Option<&JSONSchemaProps> = match &field.items {
        Some(JSONSchemaPropsOrArray::Schema(item)) if item.properties.is_some() => Some(item.as_ref()),
        _ => None,
    };
    let path = if item.is_some() { format!("{path}[]") } else { path.to_owned() };
    let depth = "#".repeat(2 + path.matches('.').count().min(2));
    writeln!(page, "\n{depth} `{path}`\n").ok();
    if let Some(description) = &field.description {
        writeln!(page, "{}\n", one_line(description)).ok();
    }
    writeln!(page, "- Type: {}", type_description(field)).ok();
    if is_required {
        page.push_str("- Required\n");
    } else if let Some(default) = field.default.as_ref().filter(|default| !default.0.is_object()) {
        writeln!(page, "- Default: `{}`", default.0.to_string().trim_matches('"')).ok();
    }
    if let Some(description) = item.and_then(|item| item.description.as_deref()) {
        writeln!(page, "- Each item: {}", one_line(description)).ok();
    }
    write_rules(page, &[rules(field), item.map_or_default(rules)].concat());
    write_fields(page, &format!("{path}."), item.unwrap_or(field));
}

fn write_fields(page: &mut String, prefix: &str, object: &JSONSchemaProps) {
    let required = object.required.as_deref().unwrap_or_default();
    for (name, field) in properties(object) {
        write_field(page, &format!("{prefix}{name}"), field, required.contains(name));
    }
}

fn write_rules(page: &mut String, rules: &[String]) {
    if !rules.is_empty() {
        page.push_str("\nRules:\n\n");
    }
    for rule in rules {
        writeln!(page, "- {rule}").ok();
    }
}

fn write_columns(
    page: &mut String,
    columns: &[k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceColumnDefinition],
) {
    page.push_str("\n## Columns of `kubectl get slc`\n\n| Column | Description |\n|---|---|\n");
    for column in columns {
        let shows = column.description.as_deref().unwrap_or("Time since the resource was created.");
        writeln!(page, "| {} | {shows} |", column.name).ok();
    }
}

fn write_annotations(page: &mut String) {
    page.push_str("\n## Annotations\n\nSet these annotations to approve a destructive step, or to replace the certificate authority.\n\n");
    page.push_str("| Annotation | Value | Effect |\n|---|---|---|\n");
    writeln!(
        page,
        "| `{REPLACE_MEMBER}` | `status.clusterId`, a slash, and a member's number from `status.members` | Confirms that \
         the member's volume is permanently lost; the operator may replace it. A number alone works too, but no new cluster is \
         created while one is set |"
    )
    .ok();
    writeln!(
        page,
        "| `{START_AGAIN_WITHOUT}` | The cluster's ID from `status.clusterId` | Gives that cluster up, so that the \
         operator may adopt a recovered cluster, or create a new one if every disk is empty |"
    )
    .ok();
    writeln!(
        page,
        "| `{ROTATE_CA}` | Any new value, such as the date | Replaces the certificate authority of `tls.mode: Managed` |"
    )
    .ok();
    page.push_str("\nIf a value is invalid, the condition `Stalled` has the reason `InvalidAnnotation`.\n");
}

/// A field's type with its bounds.
fn type_description(field: &JSONSchemaProps) -> String {
    if let Some(values) = &field.enum_ {
        let values: Vec<String> = values.iter().map(|value| format!("`{}`", value.0.as_str().unwrap_or("?"))).collect();
        return values.join(", ");
    }
    match field.type_.as_deref() {
        Some("integer") => format!("integer{}", range(field)),
        Some("string") if field.format.as_deref() == Some("date-time") => "timestamp".to_owned(),
        Some("string") => "string".to_owned(),
        Some("boolean") => "`true`, `false`".to_owned(),
        Some("array") => {
            let of = match &field.items {
                Some(JSONSchemaPropsOrArray::Schema(items)) if items.properties.is_none() => type_description(items),
                _ => "objects".to_owned(),
            };
            format!("list of {of}{}", at_most(field.max_items, "items"))
        }
        Some("object") => match &field.additional_properties {
            Some(JSONSchemaPropsOrBool::Schema(values)) => {
                format!("map to {}{}", type_description(values), at_most(field.max_properties, "entries"))
            }
            _ if field.x_kubernetes_preserve_unknown_fields == Some(true) => "object (any fields)".to_owned(),
            _ => "object".to_owned(),
        },
        _ if field.x_kubernetes_int_or_string == Some(true) => "integer or string".to_owned(),
        _ => "anything".to_owned(),
    }
}

fn range(field: &JSONSchemaProps) -> String {
    match (field.minimum, field.maximum) {
        (Some(least), Some(most)) => format!(", {least} to {most}"),
        _ => String::new(),
    }
}

fn at_most(most: Option<i64>, of: &str) -> String {
    most.map_or_default(|most| format!(", at most {most} {of}"))
}

/// The error messages of a schema's rules.
fn rules(schema: &JSONSchemaProps) -> Vec<String> {
    let rules = schema.x_kubernetes_validations.iter().flatten();
    rules.map(|rule| rule.message.clone().expect("each rule has a sentence")).collect()
}

fn properties(schema: &JSONSchemaProps) -> &std::collections::BTreeMap<String, JSONSchemaProps> {
    static NONE: std::collections::BTreeMap<String, JSONSchemaProps> = std::collections::BTreeMap::new();
    schema.properties.as_ref().unwrap_or(&NONE)
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_generated_page_of_the_definition_is_up_to_date() {
    check("crds/silhouetteclusters.yaml", &manifest().expect("it is YAML"));
}

#[test]
fn the_generated_page_of_the_definition_in_the_chart_is_up_to_date() {
    let file = "charts/silhouette-operator/templates/silhouetteclusters.yaml";
    check(file, &template(&manifest().expect("it is YAML")));
}

#[test]
fn the_generated_page_of_the_chart_values_is_up_to_date() {
    check("charts/silhouette-cluster/values.schema.json", &values_schema(&definition()));
}

#[test]
fn the_generated_page_of_the_resource_is_up_to_date() {
    check("docs/reference/silhouettecluster.md", &page());
}

#[test]
fn the_example_on_the_page_is_a_valid_resource() {
    let cluster: SilhouetteCluster = serde_yaml::from_str(EXAMPLE).expect("it is a resource");
    let written = serde_yaml::to_value(&cluster).expect("it can be written");
    let expected: serde_yaml::Value = serde_yaml::from_str(EXAMPLE).expect("it is YAML");
    assert_eq!(written["spec"]["replicas"], expected["spec"]["replicas"]);
    assert_eq!(written["spec"]["tls"]["mode"], expected["spec"]["tls"]["mode"]);
    assert_eq!(written["spec"]["image"]["name"], expected["spec"]["image"]["name"]);
    assert_eq!(written["spec"]["resources"]["cpu"], expected["spec"]["resources"]["cpu"]);
}

/// Where the definition's own annotations begin.
const METADATA: &str = "\nmetadata:\n  annotations:\n";

/// Metadata for Helm. Uninstalling the operator must not delete the definition, and with it every SilhouetteCluster.
const HELM: &str = "
metadata:
  labels:
    {{- include \"silhouette-operator.labels\" . | nindent 4 }}
  annotations:
    {{- with omit (.Values.commonAnnotations | default dict) \"helm.sh/resource-policy\" \"argocd.argoproj.io/sync-options\" \"kustomize.toolkit.fluxcd.io/prune\" }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    helm.sh/resource-policy: keep
";

/// The definition as a template for the operator's chart.
pub(super) fn template(manifest: &str) -> String {
    assert!(!manifest.contains("{{"), "Helm would take a part of the definition for a template");
    let (before, after) = manifest.split_once(METADATA).expect("it has metadata");
    format!("{{{{- if .Values.crds.install }}}}\n{before}{HELM}{after}{{{{- end }}}}\n")
}

/// The schema of the cluster chart's values: the sections of a spec, and values that only the chart needs. It has only
/// names and types, so that Helm reports a typo before it sends anything; the API server checks bounds and rules.
pub(super) fn values_schema(definition: &CustomResourceDefinition) -> String {
    let definition = serde_json::to_value(definition).expect("it is JSON");
    let spec = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let mut schema = shape(spec);
    let texts = json!({ "type": "object", "additionalProperties": { "type": "string" } });
    let section = |properties| json!({ "type": "object", "additionalProperties": false, "properties": properties });
    let list = |kind| json!({ "type": "array", "items": { "type": kind } });
    let count = json!({ "type": "integer", "minimum": 1 });
    let own = json!({
        "global": { "type": "object", "description": "Values that Helm passes to every chart." },
        "enabled": { "type": "boolean", "description": "For charts that depend on this one under a condition." },
        "fullnameOverride": { "type": "string", "description": "Name of the SilhouetteCluster." },
        "labels": texts,
        "annotations": texts,
        "test": section(json!({ "podLabels": texts })),
        "loadBalancer": section(json!({
            "enabled": { "type": "boolean" }, "annotations": texts, "sourceRanges": list("string"),
            "class": { "type": "string" }, "externalTrafficPolicy": { "enum": ["", "Cluster", "Local"] },
        })),
        "grpcRoute": section(json!({ "parentRefs": list("object"), "hostnames": list("string") })),
        "tlsRoute": section(json!({ "parentRefs": list("object"), "hostname": { "type": "string" } })),
        "mirrorIngress": section(json!({
            "hostname": { "type": "string" }, "className": { "type": "string" }, "secretName": { "type": "string" },
            "annotations": texts,
        })),
        "mirrorHttpRoute": section(json!({ "parentRefs": list("object"), "hostnames": list("string") })),
        "mirrorTlsRoute": section(json!({ "parentRefs": list("object"), "hostname": { "type": "string" } })),
        "mirrorAutoscaler": section(json!({
            "enabled": { "type": "boolean" }, "minReplicas": count, "maxReplicas": count, "cpuPercent": count,
        })),
        "podMonitor": section(json!({
            "enabled": { "type": "boolean" }, "interval": { "type": "string" }, "labels": texts,
        })),
    });
    let properties = schema["properties"].as_object_mut().expect("a spec has sections");
    properties.extend(own.as_object().cloned().unwrap_or_default());
    // Charts split an image into parts, so that users can set only the tag or only the registry.
    let image = properties["image"]["properties"].as_object_mut().expect("the image is a section");
    image.remove("name");
    for part in ["repository", "tag", "digest"] {
        image.insert(part.to_owned(), json!({ "type": "string" }));
    }
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    schema["title"] = json!("Values of silhouette-cluster");
    schema["description"] = json!("Generated from the types in operator/src/api by `make docs`; do not edit.");
    format!("{}\n", serde_json::to_string_pretty(&schema).expect("it is JSON"))
}

/// Descriptions, types and enum values of a schema.
fn shape(of: &Value) -> Value {
    let mut shape = Map::new();
    let copied =
        ["description", "type", "enum"].into_iter().filter_map(|key| Some((key.to_owned(), of.get(key)?.clone())));
    shape.extend(copied);
    if of.get("x-kubernetes-int-or-string").is_some() {
        // The chart turns numbers into strings, so it takes fractions too.
        shape.insert("type".to_owned(), json!(["number", "string"]));
    }
    if let Some(items) = of.get("items") {
        shape.insert("items".to_owned(), self::shape(items));
    }
    if let Some(values) = of.get("additionalProperties") {
        shape.insert("additionalProperties".to_owned(), self::shape(values));
    }
    if let Some(fields) = of.get("properties").and_then(Value::as_object) {
        let fields = fields.iter().map(|(name, field)| (name.clone(), self::shape(field)));
        shape.insert("properties".to_owned(), Value::Object(fields.collect()));
        shape.insert("additionalProperties".to_owned(), json!(false));
    }
    Value::Object(shape)
}
