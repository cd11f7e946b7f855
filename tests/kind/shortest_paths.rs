//! The guide to a computation of one's own works on the production cluster, while a worker and the leader lose their pods.
//!
//! `SILHOUETTE_GRAPH` may name another file of edges by its absolute path, such as SNAP's `facebook_combined.txt`. The result is
//! then also compared with that of networkx, from the virtual environment that `SILHOUETTE_PYTHON` names.

use std::{
    collections::{BTreeMap, VecDeque, btree_map::Entry},
    env, fs,
    path::PathBuf,
};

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

/// The graph has the vertices below this one, and needs only a few steps. A path leads away from the source, so that the run
/// lasts much longer than the few seconds that it takes to notice it and delete a pod.
const PATH_START: u32 = 4_800;
/// The Job's `--vertices`.
const PATH_END: u32 = 5_000;

/// A command that prints the distances in the file that follows it.
const NETWORKX: &str = r#""${SILHOUETTE_PYTHON:?}/bin/python" -c '
import sys, networkx
graph = networkx.read_edgelist(sys.argv[1], nodetype=int)
for pair in networkx.single_source_shortest_path_length(graph, 0).items(): print(*pair)'"#;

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
    let mut neighbours = BTreeMap::<u32, Vec<u32>>::new();
    for (vertex, neighbour) in edges.iter().flat_map(|&(one, other)| [(one, other), (other, one)]) {
        neighbours.entry(vertex).or_default().push(neighbour);
    }
    let mut distances = BTreeMap::from([(0, 0)]);
    let mut queue = VecDeque::from([(0, 0)]);
    while let Some((vertex, distance)) = queue.pop_front() {
        for &neighbour in neighbours.get(&vertex).into_iter().flatten() {
            if let Entry::Vacant(entry) = distances.entry(neighbour) {
                entry.insert(distance + 1);
                queue.push_back((neighbour, distance + 1));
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
    let chosen = env::var_os("SILHOUETTE_GRAPH").map(PathBuf::from);
    let source = chosen.clone().unwrap_or_else(|| root().join("graph/examples/friends.txt"));
    let mut graph = fs::read_to_string(&source).with_context(|| format!("cannot read {}", source.display()))?;
    graph.push('\n');
    let path: Vec<_> = [0].into_iter().chain(PATH_START..PATH_END).collect();
    graph.extend(path.windows(2).map(|edge| format!("{} {}\n", edge[0], edge[1])));
    let expected = distances(&numbers(&graph));
    assert_eq!(expected.get(&(PATH_END - 1)), Some(&(PATH_END - PATH_START)), "the search must follow the whole path");
    let file = sandbox.write("edges.txt", &graph)?;
    if chosen.is_some() {
        let printed = terminal.run(&format!("{NETWORKX} '{}'", file.display())).await?;
        ensure!(BTreeMap::from_iter(numbers(&printed)) == expected, "networkx finds other distances");
    }
    for heading in ["Build the image", "Give the workers access", "Run the Job"] {
        terminal.run(&commands_under(heading)?.replace("graph/examples/friends.txt", &file.to_string_lossy())).await?;
    }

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
    assert_eq!(rounds().await?, "", "a finished run leaves nothing");
    terminal.passed().await
}
