//! The examples fit together: the manual's commands install the production cluster, and run the Job of workers and the
//! graph examples on it, all unchanged.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use silhouette_harness::waiting::within;
use silhouette_tests::{
    documentation::page::Page,
    kind::{Terminal, ensure_printed, kubectl},
    kubernetes::TIME_LIMIT,
};

/// The number of vertices in `graph/examples/friends.txt`.
const VERTICES: usize = 1000;

/// Follows the page from a Ready cluster to the results of a graph run, and a lookup from outside.
async fn run_the_workers(terminal: &Terminal) -> Result<()> {
    terminal.follow(&["Install the kubectl plugin", "Workers", "Run a round with a Job"]).await?;
    for block in Page::named("graph/examples/README.md")?.blocks()? {
        terminal.run(&block.lines.join("\n")).await?;
    }
    let mut vertices = BTreeSet::new();
    for worker in 0..4 {
        let results = terminal.read(&format!("cores-{worker}.tsv"))?;
        // A comment and the header come first.
        for row in results.lines().skip(2) {
            let (vertex, core_number) = row.split_once('\t').with_context(|| format!("{row:?} is not a result"))?;
            core_number.parse::<u32>()?;
            ensure!(vertices.insert(vertex.parse::<usize>()?), "two workers have the vertex {vertex}");
        }
    }
    ensure!(vertices.iter().copied().eq(0..VERTICES), "the results have {} vertices", vertices.len());
    ensure_printed(&terminal.follow(&["Connect from your laptop"]).await?, &["vertex-7 49"])?;

    // Our own nodes do not enforce network policies, so the policy's selector is checked here.
    let sandbox = terminal.sandbox();
    let clients = sandbox.get("slc/demo").await?["spec"]["networkPolicy"]["clients"].take();
    ensure!(clients[0] == json!({ "podSelector": { "matchLabels": { "app": "worker" } } }), "it admits {clients}");
    let others = "job-name in (publish, friends-1), app != worker";
    let refused = sandbox.kubectl(&["get", "pods", "--selector", others, "-o", "name"]).await?;
    ensure!(refused.is_empty(), "the network policy would refuse {refused}");
    Ok(())
}

/// Appends the entries of the guide's YAML to the lists of the cluster.
async fn admit_parties(terminal: &Terminal, yaml: &[String]) -> Result<()> {
    let added: Value = serde_yaml::from_str(&yaml.join("\n"))?;
    let mut patch = Vec::new();
    for list in ["/access", "/networkPolicy/clients"] {
        let entries = added.pointer(list).and_then(Value::as_array).with_context(|| format!("{list} is missing"))?;
        patch.extend(
            entries.iter().map(|entry| json!({ "op": "add", "path": format!("/spec{list}/-"), "value": entry })),
        );
    }
    terminal.sandbox().kubectl(&["patch", "slc/demo", "--type=json", "--patch", &json!(patch).to_string()]).await?;
    Ok(())
}

/// Prepares the party south, which works outside Kubernetes.
const SOUTH: &str = "
    kubectl create namespace south
    kubectl --namespace south create serviceaccount worker
    kubectl --namespace south create token worker --audience silhouette.dev/graphs/demo >south.token
    silhouette-graph part south.csv --vertices people.csv --worker south --to south.txt";

const AS_SOUTH: &str = "--cacert ca.crt --token-file south.token";

/// North follows the guide in a namespace of its own, and south joins the run as a plain process.
async fn run_two_parties(terminal: &Terminal) -> Result<()> {
    let blocks = Page::named("docs/guides/graph-analysis.md")?.blocks_under("Run one party's worker on Kubernetes")?;
    let [rules, start, results] = &blocks[..] else { bail!("the guide has {} blocks", blocks.len()) };
    admit_parties(terminal, &rules.lines).await?;
    let first_analysis = Page::named("docs/guides/graph-analysis.md")?.blocks_under("Run it across parties")?;
    for command in first_analysis[0].commands()?.iter().filter(|command| command.text.starts_with("printf")) {
        terminal.run(&command.text).await?;
    }

    terminal.run(SOUTH).await?;
    for pod in 0..3 {
        let list =
            format!("silhouettectl round list --no-discovery --endpoints demo-{pod}.demo-headless.graphs.svc:7601");
        within(TIME_LIMIT, "the node has the new rules", async || terminal.run(&format!("{list} {AS_SOUTH}")).await)
            .await?;
    }
    terminal.run(&start.lines.join("\n")).await?;
    let run = "--run graphs/contacts-1 --worker south --workers north,south --epsilon 1 --packed --deadline 5m \
               --output south-cores.csv";
    terminal
        .run(&format!("silhouette-graph cores south.txt {run} --endpoints demo.graphs.svc:7601 {AS_SOUTH}"))
        .await?;
    terminal.run(&results.lines.join("\n")).await?;

    let results = terminal.read("north-cores.csv")?;
    let names: Vec<_> = results.lines().filter_map(|row| row.split(',').next()).collect();
    ensure!(names == ["vertex", "ann", "bo"], "north has these results: {results}");
    Ok(())
}

async fn delete_parties() -> Result<()> {
    kubectl(&["delete", "namespace", "north", "south", "--ignore-not-found", "--timeout=5m"]).await.map(drop)
}

#[tokio::test]
async fn the_workers_of_all_examples_run_on_the_production_cluster() -> Result<()> {
    let terminal = Terminal::with_three_zones().await?;
    delete_parties().await?;
    terminal.follow(&["With kubectl"]).await?;
    run_the_workers(&terminal).await?;
    run_two_parties(&terminal).await?;
    delete_parties().await?;
    terminal.passed().await
}

async fn install_with_helm(terminal: &Terminal) -> Result<()> {
    ensure_printed(&terminal.follow(&["With Helm"]).await?, &["Phase: Succeeded"])
}

#[tokio::test]
async fn the_production_cluster_installs_with_helm_and_passes_its_test() -> Result<()> {
    let terminal = Terminal::with_three_zones().await?;
    install_with_helm(&terminal).await?;
    terminal.passed().await
}

#[tokio::test]
#[ignore = "needs Helm 3: make soak-kubernetes"]
async fn the_workers_run_on_a_production_cluster_from_helm_3() -> Result<()> {
    let terminal = Terminal::with_three_zones().await?.with_helm_3().await?;
    install_with_helm(&terminal).await?;
    run_the_workers(&terminal).await?;
    terminal.passed().await
}
