//! Private graph computation by a Job, with the manifests in `graph/examples`.

use std::{fmt::Write as _, fs};

use anyhow::{Context as _, Result, ensure};
use silhouette_tests::{
    documentation::page::root,
    kind::{Sandbox, kubectl_with},
};

const ACCESS: &str = r#"access=[{"serviceAccount":{"name":"graph-worker"},"role":"Worker","worker":"w{completion}","rounds":["friends-*"]}]"#;

/// Applies an example to a sandbox instead of the namespace that it names.
async fn apply(sandbox: &Sandbox, example: &str) -> Result<()> {
    let manifest = fs::read_to_string(root().join("graph/examples").join(example))?;
    let manifest = manifest.replace("demo.graphs.svc", &format!("demo.{}.svc", sandbox.name()));
    let manifest = manifest.replace("silhouette.dev/graphs/demo", &format!("silhouette.dev/{}/demo", sandbox.name()));
    let applied = kubectl_with(&["apply", "--namespace", sandbox.name(), "--filename", "-"], &manifest).await?;
    ensure!(applied.status.success(), "{}", String::from_utf8_lossy(&applied.stderr));
    Ok(())
}

async fn until_complete(sandbox: &Sandbox, job: &str) -> Result<()> {
    let job = format!("job/{job}");
    let waited = sandbox.kubectl(&["wait", "--for=condition=Complete", "--timeout=5m", &job]).await;
    if waited.is_err() {
        let logs = sandbox.kubectl(&["logs", &job, "--all-pods", "--prefix"]).await;
        return waited.map(|_| ()).with_context(|| format!("{job} has logged {logs:?}"));
    }
    Ok(())
}

#[tokio::test]
async fn a_job_computes_on_parts_of_a_graph() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.apply(3, &["--set", "tls.mode=Managed", "--set-json", ACCESS]).await?;
    let mut friends = String::new();
    for vertex in 0..400 {
        (1..=5).try_for_each(|step| writeln!(friends, "{vertex} {}", (vertex + step) % 400))?;
    }
    let people = (0..400).map(|vertex| vertex.to_string() + "\n").collect::<String>();
    let files = [format!("--from-literal=friends.txt={friends}"), format!("--from-literal=people.txt={people}")];
    sandbox.kubectl(&["create", "configmap", "friends", &files[0], &files[1]]).await?;
    apply(&sandbox, "split.yaml").await?;
    until_complete(&sandbox, "friends-split").await?;
    sandbox.settled(3).await?;
    apply(&sandbox, "cores.yaml").await?;
    until_complete(&sandbox, "friends-1").await?;
    let summaries = sandbox.kubectl(&["logs", "job/friends-1", "--all-pods", "--prefix"]).await?;
    ensure!(summaries.lines().filter(|line| line.contains("vertices")).count() == 4, "{summaries}");
    sandbox.passed().await
}
