//! Specs that are accepted.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Map, Value, json};
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::{
    documentation::page::{Page, root},
    kubernetes::Namespace,
};

use super::case::{FieldValidation, Keep, create, expect_accepted, expect_refused, resource, smallest, with_spec};

/// Changes to the minimal spec, with descriptions.
fn specs() -> Vec<(&'static str, Value)> {
    let digest = format!("registry.example:5000/silhouette-server@sha256:{}", "0".repeat(64));
    vec![
        ("one voter", json!({ "replicas": 1 })),
        (
            "mirrors of nothing but a list",
            json!({
                "mirrors": {},
                "lists": [{ "name": "a/B", "url": "http://a:80/?b=$(c)", "schedule": "*/5 1,2 * * MON", "public": true }],
            }),
        ),
        (
            "a list of ranges whose last exceptions were removed",
            json!({ "lists": [{
                "name": "a", "schedule": "@daily", "keys": "Ip", "sources": [{ "secretName": "a" }], "allowlists": [], "allow": [],
            }] }),
        ),
        ("five voters", json!({ "replicas": 5 })),
        ("an image by digest", json!({ "image": { "name": digest } })),
        ("an image without a registry", json!({ "image": { "name": "silhouette-server:dev" } })),
        (
            "an image with a Secret",
            json!({ "image": { "pullPolicy": "Always", "pullSecrets": [{ "name": "registry" }] } }),
        ),
        ("a storage class", json!({ "storage": { "storageClassName": "fast", "onClusterDelete": "Delete" } })),
        ("the least storage, in bytes", json!({ "storage": { "size": "1073741824" } })),
        ("the least memory", json!({ "resources": { "memory": "256Mi" } })),
        ("fractions of a unit", json!({ "storage": { "size": "1.5Ti" }, "resources": { "memory": "0.75Gi" } })),
        ("cores as numbers", json!({ "resources": { "cpu": { "request": 2, "limit": 10 } } })),
        ("cores as a string and a number", json!({ "resources": { "cpu": { "request": "1500m", "limit": 2 } } })),
        (
            "inherited labels and annotations",
            json!({ "inheritedMetadata": { "labels": { "example.org/team": "", "a": "B_1" }, "annotations": { "b": "{ }" } } }),
        ),
        ("cores in thousandths", json!({ "resources": { "cpu": { "request": "500m", "limit": "1.5" } } })),
        (
            "the largest share of memory for rounds",
            json!({ "resources": { "memory": "10G" }, "rounds": { "maxBytes": "8G" } }),
        ),
        (
            "limits of rounds",
            json!({ "rounds": { "limits": { "maxPairs": 1000, "maxOpenRounds": 4, "maxRounds": 4 } } }),
        ),
        ("settings of encoding and queries", json!({ "okvs": { "threads": 2 }, "pir": { "batchQueries": 64 } })),
        ("traces", json!({ "monitoring": { "traces": { "endpoint": "http://collector.monitoring.svc:4317" } } })),
        (
            "clients of one namespace",
            json!({ "networkPolicy": { "clients": [{ "namespaceSelector": { "matchLabels": { "team": "a" } } }] } }),
        ),
        ("a toleration of everything", json!({ "scheduling": { "tolerations": [{ "operator": "Exists" }] } })),
        (
            "spread over zones",
            json!({ "scheduling": { "topology": [{ "key": "topology.kubernetes.io/zone", "whenUnsatisfiable": "DoNotSchedule" }] } }),
        ),
        (
            "spread over at least three zones",
            json!({ "scheduling": { "topology": [{ "key": "zone", "whenUnsatisfiable": "DoNotSchedule", "minDomains": 3 }] } }),
        ),
        (
            "affinity and a template of any fields",
            json!({
                "scheduling": { "affinity": { "nodeAffinity": { "a": [1, { "b": true }] } } },
                "podTemplate": { "metadata": { "annotations": { "a": "b" } }, "spec": { "containers": [{ "name": "x" }] } },
            }),
        ),
    ]
}

#[tokio::test]
async fn valid_specs_are_accepted() -> Result<()> {
    let namespace = Namespace::new().await?;
    expect_accepted(&namespace, "the smallest spec", &smallest()).await?;
    for (what, changes) in specs() {
        expect_accepted(&namespace, what, &with_spec(&changes)).await?;
    }
    for name in ["a", &"a".repeat(40), "a-1"] {
        expect_accepted(&namespace, name, &resource(&json!({ "metadata": { "name": name } }))).await?;
    }
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn the_cluster_in_the_readme_is_accepted_and_equals_the_example_without_its_access_rules() -> Result<()> {
    let blocks = Page::read(root().join("README.md"))?.blocks()?;
    let block = blocks.iter().find(|block| block.lines.iter().any(|line| line == "kind: SilhouetteCluster"));
    let shown: Value = serde_yaml::from_str(&block.context("the README shows no cluster")?.lines.join("\n"))?;
    let mut example: Value = serde_yaml::from_str(include_str!("../../../deploy/examples/three-nodes.yaml"))?;
    example["spec"].as_object_mut().context("the example has no spec")?.remove("access");
    ensure!(shown == example, "the README shows {shown:#}, but its commands apply {example:#}");

    let namespace = Namespace::new().await?;
    expect_accepted(&namespace, "the README's cluster", &shown).await?;
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn resources_of_version_0_5_apply_unchanged() -> Result<()> {
    let namespace = Namespace::new().await?;
    for document in include_str!("version-0.5.yaml").split("---\n") {
        let mut resource = smallest();
        resource["spec"] = serde_yaml::from_str::<Value>(document)?["spec"].take();
        let stored = json!(create(&namespace, &resource, FieldValidation::Strict, Keep::No).await??);
        let read = json!(serde_json::from_value::<SilhouetteCluster>(stored)?);
        // A new default in these would start a Job, or replace the mirrors.
        for section in ["lists", "mirrors"] {
            ensure!(read["spec"][section] == resource["spec"][section], "{:#}", read["spec"][section]);
        }
    }
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn numbers_of_cores_and_inherited_metadata_are_accepted_only_within_their_rules() -> Result<()> {
    let namespace = Namespace::new().await?;
    let cpu = |cpu: Value| json!({ "resources": { "cpu": cpu } });
    let inherited = |part: &str, name: &str, value: &str| json!({ "inheritedMetadata": { part: { name: value } } });
    for (spec, message) in [
        (cpu(json!({ "request": 0 })), "must be a number of cores"),
        (cpu(json!({ "request": 2, "limit": "1500m" })), "must not be less than"),
        (cpu(json!({ "request": 10, "limit": 9 })), "must not be less than"),
        (inherited("labels", "my team", "a"), "must have valid names"),
        (inherited("labels", "team", "graphs and more"), "a label's value may have only"),
        (inherited("labels", "controller-revision-hash", "a"), "manage pods and volumes"),
        (inherited("annotations", "silhouette.dev/released", "true"), "manage pods and volumes"),
    ] {
        let answer = create(&namespace, &with_spec(&spec), FieldValidation::Strict, Keep::No).await?;
        expect_refused(&spec.to_string(), answer, "spec.", message)?;
    }
    namespace.passed();
    Ok(())
}

/// The cost of the rules depends on the size of the fields, so a spec with all fields at their limits must be accepted.
#[tokio::test]
async fn the_largest_spec_that_the_bounds_allow_is_accepted() -> Result<()> {
    let namespace = Namespace::new().await?;
    expect_accepted(&namespace, "the largest spec", &with_spec(&largest())).await?;
    namespace.passed();
    Ok(())
}

/// A spec in which every list, map and text that a rule looks at is as long as it may be.
fn largest() -> Value {
    let labels: Map<String, Value> =
        (0..32).map(|number| (format!("label-{number}"), Value::String("v".repeat(63)))).collect();
    let values = vec!["v".repeat(63); 16];
    let requirements = vec![json!({ "key": "k".repeat(317), "operator": "In", "values": values }); 16];
    let selector = json!({ "matchLabels": labels, "matchExpressions": requirements });
    let peers = vec![json!({ "podSelector": selector, "namespaceSelector": selector }); 16];
    let toleration = json!({
        "key": "k".repeat(317), "operator": "Equal", "value": "v".repeat(63), "effect": "NoExecute", "tolerationSeconds": 1,
    });
    let secrets: Vec<Value> = (0..8).map(|number| json!({ "name": format!("{number}{}", "s".repeat(252)) })).collect();
    let topology: Vec<Value> = (0..4).map(|number| json!({ "key": format!("{number}{}", "k".repeat(316)) })).collect();
    let file = json!({ "url": format!("http://{}", "h".repeat(2041)) });
    let list = |number| {
        json!({
            "name": format!("list-{number}"), "schedule": "@daily", "keys": "Url", "sources": vec![&file; 16],
            "allowlists": vec![&file; 8],
        })
    };
    json!({
        "lists": (0..16).map(list).collect::<Vec<_>>(),
        "image": { "name": format!("{}:1", "i".repeat(510)), "pullSecrets": secrets },
        "storage": { "size": "999999999999999", "storageClassName": "s".repeat(253) },
        "resources": { "memory": "999999999999999", "cpu": { "request": "9999.999", "limit": "9999999m" } },
        "rounds": { "maxBytes": "799999999999999", "limits": { "maxPairs": 268_435_456, "maxRounds": 1_048_576 } },
        "monitoring": { "traces": { "endpoint": format!("http://{}", "h".repeat(505)) } },
        "networkPolicy": { "clients": peers, "metrics": peers },
        "scheduling": {
            "nodeSelector": labels,
            "tolerations": vec![toleration; 32],
            "priorityClassName": "p".repeat(253),
            "topology": topology,
        },
        "podTemplate": { "metadata": { "annotations": { "large": "x".repeat(100_000) } } },
    })
}
