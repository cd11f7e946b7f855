//! Invalid values, and the message with which they are refused before anything is sent.

use anyhow::{Result, ensure};

use crate::chart::{CLUSTER, Chart, NO_TLS, OPERATOR};

/// Every case must be refused, and every message must occur. All failures are reported together.
fn refused(chart: Chart, always: &[&str], cases: &[(&[&str], &[&str])]) -> Result<()> {
    let mut wrong = Vec::new();
    for (values, messages) in cases {
        let flags: Vec<&str> = values.iter().flat_map(|value| ["--set-json", *value]).collect();
        let output = chart.template(chart.namespace, &[always, &flags].concat())?;
        if output.success || !messages.iter().all(|message| output.stderr.contains(message)) {
            wrong.push(format!("{values:?} must be refused with {messages:?}, but Helm said: {}", output.stderr));
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn a_tls_mode_must_be_chosen() -> Result<()> {
    refused(
        CLUSTER,
        &[],
        &[
            (&[], &["tls.mode=Managed", "tls.mode=Disabled"]),
            (&["tls.mode=\"None\""], &["at '/tls/mode': value must be one of 'Disabled', 'Managed'"]),
        ],
    )
}

#[test]
fn mistakes_in_the_values_of_a_cluster_are_named() -> Result<()> {
    refused(
        CLUSTER,
        &NO_TLS,
        &[
            (&["replica=5"], &["additional properties 'replica' not allowed"]),
            (&["replicas=\"five\""], &["at '/replicas': got string, want integer"]),
            (&["storage.sizes=\"1Gi\""], &["at '/storage': additional properties 'sizes' not allowed"]),
            (&["storage.onClusterDelete=\"Keep\""], &["at '/storage/onClusterDelete'", "'Retain', 'Delete'"]),
            (&["image.name=\"a/b:1\""], &["at '/image': additional properties 'name' not allowed"]),
            (&["rounds.limits.maxPair=1"], &["at '/rounds/limits': additional properties 'maxPair' not allowed"]),
            (&["networkPolicy.clients=[{\"pods\":{}}]"], &["at '/networkPolicy/clients/0'", "'pods' not allowed"]),
            (&["lists=[{\"uri\":\"a\"}]"], &["at '/lists/0': additional properties 'uri' not allowed"]),
            (&["labels.team=3"], &["at '/labels/team': got number, want string"]),
            (&["test.labels={}"], &["at '/test': additional properties 'labels' not allowed"]),
        ],
    )
}

#[test]
fn mistakes_in_the_values_of_the_operator_are_named() -> Result<()> {
    let image = ["image.tag=\"latest\""];
    let own = ["serviceAccount.create=false"];
    refused(
        OPERATOR,
        &[],
        &[
            (&["replica=2"], &["additional properties 'replica' not allowed"]),
            (&["replicas=0"], &["at '/replicas'", "minimum: got 0, want 1"]),
            (&["watch.scope=\"Some\""], &["at '/watch/scope'", "'All', 'Own', 'Listed'"]),
            (&["watch.scope=\"Listed\""], &["watch.namespaces: list at least one"]),
            (&["watch.namespaces=[\"team-a\"]"], &["watch.namespaces: only allowed if watch.scope is Listed"]),
            (&["image.digest=\"0123\""], &["at '/image/digest'"]),
            (&image, &["image.tag: set a version"]),
            (&own, &["serviceAccount.name: set the name of an existing account"]),
            (&["metrics.serviceMonitor.enable=true"], &["'enable' not allowed"]),
            (&["crds.keep=true"], &["at '/crds': additional properties 'keep' not allowed"]),
        ],
    )
}

#[test]
fn a_chart_that_is_part_of_another_takes_global_values() -> Result<()> {
    for chart in [OPERATOR, CLUSTER] {
        let flags: &[&str] = if chart.name == CLUSTER.name { &NO_TLS } else { &[] };
        chart.rendered(&[flags, &["--set", "global.registry=registry.example"]].concat())?;
    }
    Ok(())
}

#[test]
fn a_cluster_that_admits_everyone_is_not_exposed() -> Result<()> {
    for open in ["tls.mode=Disabled", "tls.mode=Managed,tls.plaintext=Accepted"] {
        for exposed in ["loadBalancer.enabled=true", "grpcRoute.parentRefs[0].name=public"] {
            let output = CLUSTER.template(CLUSTER.namespace, &["--set", open, "--set", exposed])?;
            ensure!(!output.success && output.stderr.contains("need TLS"), "{open}, {exposed}: {}", output.stderr);
        }
    }
    Ok(())
}

#[test]
fn a_route_to_mirrors_that_would_be_unsafe_or_lead_nowhere_is_refused() -> Result<()> {
    let [no_ingress, no_http_route] = ["mirrorIngress=null", "mirrorHttpRoute=null"];
    let nodes = r#"tlsRoute={"parentRefs": [{"name": "public"}], "hostname": "programs.lists.example"}"#;
    refused(
        CLUSTER,
        &["--values", &CLUSTER.public_list_values()],
        &[
            (&["tls.mode=\"Disabled\"", "mirrorTlsRoute=null"], &["need TLS", "tls.mode=Managed"]),
            (&["tls.plaintext=\"Accepted\"", no_ingress, no_http_route], &["need TLS"]),
            (&["lists=[]", no_ingress], &["serve only public lists"]),
            (&["mirrors.origins=[]", no_http_route], &["need mirrors.origins"]),
            (&["mirrorIngress.hostname=\"\""], &["mirrorIngress.hostname: name the host"]),
            (&["mirrorIngress.host=\"lists.example\""], &["'host' not allowed"]),
            (&["mirrorTlsRoute.hostname=\"\""], &["mirrorTlsRoute.hostname: name the host"]),
            (&[nodes], &["must differ from tlsRoute.hostname"]),
            (
                &["lists=[]", "mirrors=null", "mirrorAutoscaler=null", no_ingress, no_http_route],
                &["mirrorTlsRoute needs mirrors"],
            ),
        ],
    )
}

/// `helm upgrade --reuse-values` renders today's templates without the defaults that were added since.
#[test]
fn the_values_of_the_first_release_still_render() -> Result<()> {
    let newer = "certManager=null,rbac.clusterRoles=null,metrics.podMonitor=null,metrics.prometheusRule=null,\
                 metrics.dashboard=null";
    ensure!(OPERATOR.objects(&["--set", newer])? == OPERATOR.objects(&[])?);
    let newer = "tls.mode=Disabled,access=null,hibernated=null,network=null,security=null,loadBalancer=null,grpcRoute=null,\
                 inheritedMetadata=null,lists=null,mirrors=null,mirrorIngress=null,mirrorHttpRoute=null,mirrorTlsRoute=null";
    ensure!(CLUSTER.objects(&["--set", newer])? == CLUSTER.objects(&["--set", "tls.mode=Disabled"])?);
    Ok(())
}
