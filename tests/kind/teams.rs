//! In the example with two teams, each manages and uses its own cluster, and not the other's.

use anyhow::{Result, ensure};
use silhouette_client::{Client, Reason};
use silhouette_harness::waiting::within;
use silhouette_tests::{
    documentation::page::root,
    kind::{Sandbox, kubectl},
    kubernetes::TIME_LIMIT,
};

const TEAMS: [&str; 2] = ["team-a", "team-b"];

/// Runs kubectl as a member of a team.
async fn kubectl_as(team: &str, namespace: &str, arguments: &[&str]) -> Result<String> {
    let as_member = ["--as", "member", "--as-group", team, "--namespace", namespace];
    kubectl(&[arguments, &as_member].concat()).await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn each_team_has_its_own_cluster() -> Result<()> {
    let (sandbox, example) = (Sandbox::new().await?, root().join("deploy/examples/teams/two-teams.yaml"));
    kubectl(&["apply", "--server-side", "--filename", &example.to_string_lossy()]).await?;
    let mut tokens = Vec::new();
    for team in TEAMS {
        kubectl_as(team, team, &["wait", "--for=condition=Ready", "slc/demo", "--timeout=10m"]).await?;
        kubectl_as(team, team, &["create", "serviceaccount", "worker"]).await?;
        let audience = format!("--audience=silhouette.dev/{team}/demo");
        let token = kubectl_as(team, team, &["create", "token", "worker", &audience]).await?;
        tokens.push(sandbox.write(&format!("{team}.token"), &token)?);
    }
    let change = ["patch", "slc/demo", "--type=merge", r#"--patch={"spec": {"replicas": 5}}"#, "--dry-run=server"];
    kubectl_as(TEAMS[0], TEAMS[0], &change).await?;
    ensure!(kubectl_as(TEAMS[1], TEAMS[0], &change).await.is_err(), "a team may change the other's cluster");

    let authority = sandbox.write("ca.crt", &kubectl(&["silhouette", "ca", "demo", "--namespace", TEAMS[0]]).await?)?;
    let client =
        |token| Client::builder().endpoint("demo.team-a.svc:7601").ca_certificate(&authority).token_file(token).build();
    let (own, other) = (client(&tokens[0])?, client(&tokens[1])?);
    within(TIME_LIMIT, "the nodes accept the team's token", async || Ok(own.list_rounds().await?)).await?;
    let refused = other.list_rounds().await;
    ensure!(refused.as_ref().is_err_and(|error| error.known_reason() == Some(Reason::Unauthenticated)), "{refused:?}");
    kubectl(&["delete", "namespace", TEAMS[0], TEAMS[1]]).await?;
    sandbox.passed().await
}
