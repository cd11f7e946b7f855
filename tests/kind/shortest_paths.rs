//! The guide to a computation of one's own works on the production cluster, while a worker and the leader lose their pods.

use std::{collections::BTreeMap, fs};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::waiting::within;
use silhouette_tests::{
    documentation::{
        blocks::Block,
        page::{Page, root},
    },
    kind::Terminal,
    kubernetes::TIME_LIMIT,
};

/// The guide's graph has the vertices below this one, and needs only eight steps. A path leads away from the source, so that the
/// run lasts much longer than the few seconds that it takes to notice it and delete a pod.
const PATH_START: u32 = 1_000;
const PATH_END: u32 = 1_200;

fn commands_under(heading: &str) -> Result<String> {
    let blocks = Page::named("docs/guides/own-computation.md")?.blocks_under(heading)?;
    let lines = blocks.into_iter().filter(Block::is_script).flat_map(|block| block.lines);
    // `make test-kind` has built the image, with bases that need no registry.
    Ok(lines.filter(|line| !line.starts_with("docker build")).collect::<Vec<_>>().join("\n"))
}

/// The lines of two numbers in a text.
fn numbers(text: &str) -> Vec<(u32, u32)> {
    let fields = text.lines().filter_map(|line| line.split_once([' ', '\t']));
    fields.filter_map(|(one, other)| Some((one.parse().ok()?, other.parse().ok()?))).collect()
}

/// The distance of each vertex from vertex 0.
fn distances(edges: &[(u32, u32)]) -> BTreeMap<u32, u32> {
    let mut distances = BTreeMap::from([(0, 0)]);
    for step in 0..PATH_END {
        for (vertex, neighbour) in edges.iter().flat_map(|&(one, other)| [(one, other), (other, one)]) {
            if distances.get(&neighbour) == Some(&step) {
                distances.entry(vertex).or_insert(step + 1);
            }
        }
    }
    distances
}

#[tokio::test]
async fn the_example_finds_every_distance_although_a_worker_and_the_leader_are_deleted() -> Result<()> {
    let terminal = Terminal::with_three_zones().await?;
    let sandbox = terminal.sandbox();
    terminal.follow(&["With kubectl"]).await?;
    terminal.run("kubectl config set-context --current --namespace graphs").await?;
    let mut graph = fs::read_to_string(root().join("graph/examples/friends.txt"))?;
    let path: Vec<_> = [0].into_iter().chain(PATH_START..PATH_END).collect();
    graph.extend(path.windows(2).map(|edge| format!("{} {}\n", edge[0], edge[1])));
    let expected = distances(&numbers(&graph));
    assert_eq!(expected.get(&(PATH_END - 1)), Some(&(PATH_END - PATH_START)), "the search must follow the whole path");
    let file = sandbox.write("edges.txt", &graph)?;
    for heading in ["Build the image", "Give the workers access", "Run the Job"] {
        terminal.run(&commands_under(heading)?.replace("graph/examples/friends.txt", &file.to_string_lossy())).await?;
    }

    // Worker 0 is the one that deletes old steps.
    let first_worker = "--selector=job-name=shortest-paths,batch.kubernetes.io/job-completion-index=0";
    let log = async || sandbox.kubectl(&["logs", first_worker, "--tail=-1"]).await;
    within(TIME_LIMIT, "the run is under way", async || {
        ensure!(log().await?.contains("step 3,"), "not yet");
        Ok(())
    })
    .await?;
    let leader = sandbox.get("slc/demo").await?["status"]["leader"].take();
    sandbox.kubectl(&["delete", "pod", first_worker, "--wait=false"]).await?;
    sandbox.kubectl(&["delete", "pod", leader.as_str().context("there is no leader")?]).await?;

    terminal.run(&commands_under("Get the results")?).await?;
    ensure!(log().await?.contains("continuing from step"), "the worker had finished before it was deleted");
    let found = BTreeMap::from_iter(numbers(&terminal.read("distances.tsv")?));
    ensure!(found == expected, "the distances are wrong: {found:?}");

    let rounds = async || sandbox.kubectl(&["exec", "demo-0", "--", "silhouettectl", "round", "list", "-o=name"]).await;
    sandbox.wait("slc/demo", "condition=Ready").await?;
    assert_eq!(rounds().await?.lines().count(), 2, "only the last two steps are left");
    terminal.run(&commands_under("Clean up")?).await?;
    assert_eq!(rounds().await?, "");
    terminal.passed().await
}
