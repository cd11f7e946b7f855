//! The objects of lists and mirrors.

use std::collections::BTreeSet;

use serde_json::{Value, from_value, json};

use super::{MINIMAL, TLS, children, cluster, objects};
use crate::{
    api::SilhouetteCluster,
    ids::ClusterId,
    observed::Child,
    resources::{ListObjects, MirrorObjects, list, list_revision},
};

/// A resource with these fields of its spec replaced.
fn with(text: &str, fields: &Value) -> SilhouetteCluster {
    let mut resource = json!(cluster(text));
    resource["spec"].as_object_mut().expect("a spec").extend(fields.as_object().cloned().expect("fields"));
    from_value(resource).expect("a resource")
}

fn entry(name: &str, fields: &Value) -> Value {
    let mut entry = json!({ "name": name, "url": "https://feeds.example/hosts.txt", "schedule": "@hourly" });
    entry.as_object_mut().expect("an entry").extend(fields.as_object().cloned().expect("fields"));
    entry
}

/// The spec of the Jobs of the list at this position.
fn job(cluster: &SilhouetteCluster, position: usize) -> Value {
    let with_headers = BTreeSet::from(["url-and-headers".to_owned()]);
    let objects = ListObjects::of(cluster, &cluster.spec.lists[position], &with_headers, None).expect("its objects");
    objects.cron_job(false, None)["spec"]["jobTemplate"]["spec"].take()
}

fn template(cluster: &SilhouetteCluster, position: usize) -> Value {
    job(cluster, position)["template"].take()
}

fn mirrors(cluster: &SilhouetteCluster) -> MirrorObjects {
    MirrorObjects::of(cluster, &cluster.spec.mirrors_with_lists().expect("mirrors"), None).expect("their objects")
}

#[test]
fn lists_change_no_object_of_the_nodes_but_their_network_policy() {
    for text in [MINIMAL, TLS] {
        let with_list = with(text, &json!({ "lists": [entry("blocklist", &json!({}))] }));
        let differing = objects(&cluster(text)).into_iter().zip(objects(&with_list)).filter(|(old, new)| old != new);
        assert_eq!(differing.map(|((name, _), _)| name).collect::<Vec<_>>(), ["networkpolicy"]);
        let policy = children(&with_list).apply(Child::NetworkPolicy).expect("a policy");
        let admitted = &policy["spec"]["ingress"][4]["from"][0]["podSelector"]["matchLabels"];
        assert_eq!(*admitted, json!({ "silhouette.dev/list-of": with_list.metadata.name }));
        let labels = &template(&with_list, 0)["metadata"]["labels"];
        assert_eq!(labels["silhouette.dev/list-of"], admitted["silhouette.dev/list-of"]);
        assert!(labels.get("silhouette.dev/cluster").is_none(), "its pods count as nodes");
    }
}

#[test]
fn names_are_valid_and_differ_for_all_series() {
    assert_eq!(list("demo", "blocklist"), "demo-list-blocklist");
    let long = "a".repeat(100);
    let series = ["a-b", "a/b", "a.b", "a_b", "A-b", "a-b-", "a-b.", &long, &format!("{long}b")];
    for cluster in ["demo", &"c".repeat(40)] {
        let names: BTreeSet<_> = series.iter().map(|series| list(cluster, series)).collect();
        assert_eq!(names.len(), series.len());
        for name in names {
            let is_valid = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
            assert!(is_valid && name.len() <= 52 && !name.ends_with('-'), "{name}");
        }
    }
}

#[test]
fn the_entry_reaches_the_program_as_arguments_that_kubernetes_does_not_expand() {
    let fields = json!({
        "url": "https://feeds.example/$(TMPDIR)?a=$$;b", "keys": "Text", "column": "-my url,2", "minKeys": 0,
        "signingKeySecretName": "key", "secretName": "token", "args": ["--valid-for", "$(HOME)"],
    });
    let container = &template(&with(TLS, &json!({ "lists": [entry("urls", &fields)] })), 0)["spec"]["containers"][0];
    assert_eq!(container["command"], json!(["silhouettectl"]));
    let arguments = [
        "series",
        "publish",
        "urls",
        "--from=https://feeds.example/$$(TMPDIR)?a=$$$$;b",
        "--keys=text",
        "--column=-my url,2",
        "--min-keys=0",
        "--sign-with=/etc/silhouette-list/signing.key",
        "--http-header-file=/etc/silhouette-list/headers",
        "--valid-for",
        "$$(HOME)",
    ];
    assert_eq!(container["args"], json!(arguments));
}

#[test]
fn each_source_and_allowlist_is_followed_by_its_own_column_and_headers() {
    let fields = json!({
        "url": null, "keys": "Url", "signingKeySecretName": "key", "allow": ["a.example/b"], "args": ["--valid-for=2d"],
        "sources": [
            { "url": "https://a.example/$(A)", "column": "url", "secretName": "token" },
            { "secretName": "only-url" },
            { "secretName": "url-and-headers", "column": "2" },
        ],
        "allowlists": [{ "url": "https://b.example", "column": "3", "secretName": "token" }, { "url": "https://c.example" }],
    });
    let pod = &template(&with(MINIMAL, &json!({ "lists": [entry("urls", &fields)] })), 0)["spec"];
    let arguments: Vec<String> = from_value(pod["containers"][0]["args"].clone()).expect("arguments");
    assert_eq!(
        arguments.join(" ").replace("/etc/silhouette-list/", ""),
        "series publish urls --allow=https://b.example --column=3 --http-header-file=allowlist-1-headers \
         --allow=https://c.example --allow=allow \
         --from=https://a.example/$$(A) --column=url --http-header-file=source-1-headers --from-url-file=source-2-url \
         --from-url-file=source-3-url --keys=url --column=2 --sign-with=signing.key --http-header-file=source-3-headers \
         --valid-for=2d"
    );
    let files = pod["volumes"][1]["projected"]["sources"].as_array().expect("files");
    let secrets = files.iter().filter_map(|file| file.get("secret"));
    let secrets = secrets.map(|secret| json!([secret["name"], secret["items"][0]["key"], secret["items"][0]["path"]]));
    let expected = json!([
        ["token", "headers", "allowlist-1-headers"],
        ["token", "headers", "source-1-headers"],
        ["only-url", "url", "source-2-url"],
        ["url-and-headers", "url", "source-3-url"],
        ["key", "signing.key", "signing.key"],
        ["url-and-headers", "headers", "source-3-headers"],
    ]);
    assert_eq!(secrets.collect::<Value>(), expected);
}

#[test]
fn allowed_entries_reach_the_job_unchanged_in_an_annotation_of_its_pod() {
    let pod = |allow: Value| {
        template(&with(MINIMAL, &json!({ "lists": [entry("a", &json!({ "keys": "Domain", "allow": allow }))] })), 0)
    };
    let allowing = pod(json!(["@@||a.example^", "||co.uk^$badfilter"]));
    assert_eq!(allowing["metadata"]["annotations"]["silhouette.dev/allow"], "@@||a.example^\n||co.uk^$badfilter\n");
    let file = json!({ "path": "allow", "fieldRef": { "fieldPath": "metadata.annotations['silhouette.dev/allow']" } });
    assert_eq!(allowing["spec"]["volumes"][1]["projected"]["sources"], json!([{ "downwardAPI": { "items": [file] } }]));
    assert!(!pod(json!([])).to_string().contains("\"--allow"), "there are no exceptions");
}

#[test]
fn a_job_whose_pod_restarts_its_container_has_no_failure_policy() {
    let restarting = json!({ "podTemplate": { "spec": { "restartPolicy": "OnFailure" } } });
    let cluster = with(TLS, &json!({ "lists": [entry("a", &json!({})), entry("b", &restarting)] }));
    assert_eq!([0, 1].map(|position| job(&cluster, position)["podFailurePolicy"].is_object()), [true, false]);
}

#[test]
fn a_job_has_a_temporary_folder_and_credentials_only_with_tls() {
    for (text, volumes) in [(MINIMAL, &["silhouette-tmp"][..]), (TLS, &["silhouette-tmp", "silhouette-tls"])] {
        let pod = &template(&with(text, &json!({ "lists": [entry("a", &json!({}))] })), 0)["spec"];
        let names: Vec<_> = pod["volumes"].as_array().expect("volumes").iter().map(|volume| &volume["name"]).collect();
        assert_eq!(json!(names), json!(volumes));
        assert_eq!(pod["containers"][0]["env"].to_string().contains("CACERT"), text == TLS);
    }
}

#[test]
fn only_the_job_of_its_list_mounts_a_signing_key() {
    let signed = entry("signed", &json!({ "keys": "Domain", "signingKeySecretName": "the-signing-key" }));
    let cluster = with(TLS, &json!({ "lists": [signed, entry("other", &json!({}))], "mirrors": {} }));
    assert!(template(&cluster, 0).to_string().contains("the-signing-key"));
    let others = json!([template(&cluster, 1), mirrors(&cluster).deployment, objects(&cluster)]);
    assert!(!others.to_string().contains("the-signing-key"));
}

#[test]
fn a_job_runs_at_once_only_for_a_change_of_what_it_publishes_or_where() {
    let revision = |fields: Value, id: &str| {
        list_revision(&from_value(entry("a", &fields)).expect("an entry"), &ClusterId(id.to_owned()))
    };
    let first = revision(json!({}), "c1");
    assert_eq!(revision(json!({ "schedule": "@daily", "public": true, "staleAfterSeconds": 60 }), "c1"), first);
    assert_eq!(revision(json!({ "public": true, "publicDownloads": true }), "c1"), first);
    assert_ne!(revision(json!({ "url": "https://other.example" }), "c1"), first);
    assert_ne!(revision(json!({ "resources": { "memory": "4Gi" } }), "c1"), first);
    assert_eq!(revision(json!({ "allow": [], "allowlists": [] }), "c1"), first);
    let file = json!([{ "url": "https://other.example" }]);
    for change in [json!({ "allow": ["a.example"] }), json!({ "allowlists": file }), json!({ "sources": file })] {
        assert_ne!(revision(change, "c1"), first);
    }
    assert_ne!(revision(json!({}), "c2"), first, "a cluster that was founded again is empty");
}

#[test]
fn mirrors_serve_each_list_once_and_learn_which_are_public_from_a_variable() {
    let (public, private) = (json!({ "public": true }), json!({}));
    let lists = [entry("open", &public), entry("named", &public), entry("closed", &private), entry("old", &private)];
    let cluster = with(MINIMAL, &json!({ "lists": lists, "mirrors": { "publicSeries": ["named", "old"] } }));
    let container = &mirrors(&cluster).deployment["spec"]["template"]["spec"]["containers"][0];
    let arguments = container["args"].to_string();
    assert!(arguments.contains("\"--series=closed,named,old,open\""), "{arguments}");
    assert!(!arguments.contains("public"), "a new flag would replace running mirrors");
    assert_eq!(container["env"][0], json!({ "name": "SILHOUETTE_PUBLIC_SERIES", "value": "named,old,open" }));
}

#[test]
fn public_downloads_change_only_a_variable_of_the_mirrors() {
    let cluster = |downloads: Value| {
        let fields = json!({ "public": true, "publicDownloads": downloads });
        let lists = [entry("a", &fields), entry("queried", &json!({ "public": true })), entry("b", &fields)];
        with(TLS, &json!({ "lists": lists, "mirrors": {} }))
    };
    let (unset, open) = (cluster(Value::Null), cluster(json!(true)));
    assert_eq!(mirrors(&cluster(json!(false))).deployment, mirrors(&unset).deployment);
    assert_eq!(json!([template(&open, 0), objects(&open)]), json!([template(&unset, 0), objects(&unset)]));

    let mut deployment = mirrors(&open).deployment;
    let variables = deployment["spec"]["template"]["spec"]["containers"][0]["env"].as_array_mut().expect("variables");
    assert_eq!(variables.remove(1), json!({ "name": "SILHOUETTE_PUBLIC_DOWNLOADS", "value": "a,b" }));
    assert_eq!(deployment, mirrors(&unset).deployment);
}

#[test]
fn the_web_port_is_open_to_all_unless_it_would_serve_private_series_without_credentials() {
    let is_open = |tls: Value, series: &str| {
        let fields = json!({
            "tls": tls, "mirrors": { series: ["a"], "origins": ["*"] },
            "networkPolicy": { "clients": [{ "podSelector": { "matchLabels": { "app": "reader" } } }] },
        });
        let policy = json!(mirrors(&with(MINIMAL, &fields)).policy);
        assert_eq!(policy["spec"]["ingress"][2]["ports"][0]["port"], "web");
        policy["spec"]["ingress"][2].get("from").is_none()
    };
    for tls in [json!({ "mode": "Disabled" }), json!({ "mode": "Managed", "plaintext": "Accepted" })] {
        assert!(!is_open(tls.clone(), "series") && is_open(tls, "publicSeries"));
    }
    assert!(is_open(json!({ "mode": "Managed" }), "series"), "browsers need tokens");
}

#[test]
fn prometheus_discovers_mirrors_as_it_does_nodes() {
    let annotations = |discovery| {
        let fields = json!({ "mirrors": { "series": ["a"] }, "monitoring": { "metrics": { "discovery": discovery } } });
        let cluster = with(MINIMAL, &fields);
        let service = MirrorObjects::service(&cluster, cluster.spec.mirrors.as_ref().expect("mirrors"));
        json!(service.expect("a Service").metadata.annotations)
    };
    assert_eq!(annotations("Annotations")["prometheus.io/port"], "7603");
    assert_eq!(annotations("None"), Value::Null);
}

#[test]
fn the_minimum_of_a_missing_list_yields_to_the_entrys_own_and_does_not_change_its_revision() {
    for (fields, expected) in [
        (json!({}), "--min-keys=900"),
        (json!({ "minKeys": 5 }), "--min-keys=5"),
        (json!({ "args": ["--min-keys=7"] }), "--min-keys=7"),
    ] {
        let cluster = with(MINIMAL, &json!({ "lists": [entry("a", &fields)] }));
        let [usual, missing] = [None, Some(900)].map(|min_keys| {
            let objects = ListObjects::of(&cluster, &cluster.spec.lists[0], &BTreeSet::new(), min_keys);
            objects.expect("its objects").cron_job(false, None)["spec"]["jobTemplate"].take()
        });
        let arguments = missing["spec"]["template"]["spec"]["containers"][0]["args"].to_string();
        assert!(arguments.contains(expected) && arguments.matches("--min-keys").count() == 1, "{arguments}");
        let revision = |job: &Value| job["metadata"]["annotations"]["silhouette.dev/entry-revision"].clone();
        assert_eq!(revision(&usual), revision(&missing));
    }
}
