//! Machines that are drained, frozen, or permanently lost.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_harness::{traffic::Traffic, waiting::within};
use silhouette_tests::{
    kind::{NAME, PodWatcher, Sandbox, docker, kubectl, machine_of_operator, until_observed_again},
    kubernetes::{TIME_LIMIT, events_about},
};
use tokio::time::{Duration, sleep};

/// How long a machine is frozen: long enough for its pods to count as lost.
const FROZEN: Duration = Duration::from_secs(90);

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_drain_evicts_pods_one_at_a_time_and_the_leader_after_a_handover() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let client = sandbox.client()?;
    let mut traffic = Traffic::begin(client.clone(), sandbox.reader()?);
    let leader = sandbox.leader(3).await?;
    let machine = sandbox.machine_of(&leader).await?;
    let other = sandbox.kubectl(&["get", "pods", "-o", "jsonpath={.items[*].spec.nodeName}"]).await?;
    let other =
        other.split_whitespace().find(|other| *other != machine).context("all pods share a machine")?.to_owned();
    let pod_watcher = PodWatcher::of(&sandbox, 3).await?;
    // Follow the pod's log now, since it is deleted with the pod.
    let (namespace, follow) = (sandbox.name().to_owned(), leader.clone());
    let log =
        tokio::spawn(
            async move { kubectl(&["--namespace", &namespace, "logs", "--follow", "--since=1s", &follow]).await },
        );

    // The leader's volume is on that machine, so its pod cannot start elsewhere.
    drain(&machine, "2m").await.context("cannot drain the first machine")?;
    sandbox.until_another_leads(&leader).await?;
    let log = log.await??;
    ensure!(log.contains("handed leadership over"), "it exited while it was the leader: {log}");
    sandbox.until_reported("Degraded", "VotersNotReady", &leader).await?;
    ensure!(drain(&other, "20s").await.is_err(), "the budget lets a second pod go while one is missing");
    traffic.flows().await?;
    for machine in [&machine, &other] {
        kubectl(&["uncordon", machine]).await?;
    }
    sandbox.settled(3).await?;
    traffic.end(&client).await?;
    let roll = pod_watcher.end()?;
    ensure!(roll.fewest_ready >= 2, "only {} pods were Ready at one point", roll.fewest_ready);
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_frozen_machine_is_named_and_recovers() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let client = sandbox.client()?;
    let mut traffic = Traffic::begin(client.clone(), sandbox.reader()?);
    let leader = sandbox.leader(3).await?;
    let machine = sandbox.machine_of(&leader).await?;
    let pods = sandbox.pods().await?;

    docker(&["pause", &machine]).await?;
    let outcome = watch_while_frozen(&sandbox, &leader, &machine).await;
    docker(&["unpause", &machine]).await?;
    outcome.with_context(|| format!("while {machine} is frozen"))?;
    sandbox.settled(3).await?;
    traffic.flows().await?;
    traffic.end(&client).await?;
    ensure!(sandbox.pods().await? == pods, "pods were recreated");
    ensure!(
        !events_about(sandbox.kubernetes(), sandbox.name(), "demo").await?.is_empty(),
        "there is no event about it"
    );
    sandbox.passed().await
}

/// Asks all pods of a machine to leave, within this time.
async fn drain(machine: &str, time_limit: &str) -> Result<String> {
    let timeout = format!("--timeout={time_limit}");
    kubectl(&["drain", machine, "--ignore-daemonsets", "--delete-emptydir-data", &timeout]).await
}

async fn watch_while_frozen(sandbox: &Sandbox, leader: &str, machine: &str) -> Result<()> {
    let began = std::time::Instant::now();
    sandbox.until_another_leads(leader).await?;
    println!("another leader is seen after {:.1} s", began.elapsed().as_secs_f64());
    sandbox
        .until_reported("Degraded", "VotersNotReady", &format!("{leader} is on node {machine}, which is unreachable"))
        .await?;
    // The test is that nothing is replaced for this long, so there is no state to wait for.
    sleep(FROZEN.saturating_sub(began.elapsed())).await;
    Ok(())
}

/// Administrators put this on the Node of a machine that is permanently off.
const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_member_on_a_lost_machine_is_replaced_only_when_users_say_so() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let round = sandbox.publish("before").await?;
    let before = sandbox.settled(3).await?;
    let operator = machine_of_operator().await?;
    let mut lost = None;
    for member in before["status"]["members"].as_array().context("it has no members")? {
        let pod = member["pod"].as_str().context("a member has no pod")?;
        let machine = sandbox.machine_of(pod).await?;
        if member["pod"] != before["status"]["leader"] && machine != operator {
            lost = Some((pod, &member["id"], machine));
        }
    }
    let (pod, member, machine) = lost.context("every follower shares a machine with the operator")?;

    docker(&["pause", &machine]).await?;
    let outcome = replace_lost_member(&sandbox, pod, member, &machine).await;
    docker(&["unpause", &machine]).await?;
    kubectl(&["taint", "nodes", &machine, &format!("{OUT_OF_SERVICE}-")]).await?;
    outcome.with_context(|| format!("while {machine} is off"))?;
    sandbox.settled(3).await?;
    sandbox.answers(&round).await?;
    sandbox.passed().await
}

async fn replace_lost_member(sandbox: &Sandbox, pod: &str, member: &Value, machine: &str) -> Result<()> {
    let unreachable = format!("{pod} is on node {machine}, which is unreachable");
    sandbox.until_reported("Degraded", "VotersNotReady", &unreachable).await?;
    sandbox.until_reported("Reconciling", "VotersNotReady", OUT_OF_SERVICE).await?;
    let children = sandbox.children().await?;
    until_observed_again().await?;
    ensure!(sandbox.children().await? == children, "an object changed before the user asked");

    let replace = format!("silhouette.dev/replace-member={member}");
    sandbox.kubectl(&["annotate", "slc", NAME, &replace]).await?;
    // Only the machine could confirm that the processes have ended, so the pod is not removed by force.
    let deleted =
        async |object: &str| sandbox.kubectl(&["get", object, "-o", "jsonpath={.metadata.deletionTimestamp}"]).await;
    let claim = format!("pvc/data-{pod}");
    let pod = format!("pod/{pod}");
    within(TIME_LIMIT, "the pod and its claim are deleted", async || {
        ensure!(!deleted(&pod).await?.is_empty() && !deleted(&claim).await?.is_empty(), "one of them is not deleted");
        Ok(())
    })
    .await?;
    until_observed_again().await?;
    let grace = sandbox.kubectl(&["get", &pod, "-o", "jsonpath={.metadata.deletionGracePeriodSeconds}"]).await?;
    ensure!(grace.parse::<u32>().is_ok_and(|grace| grace > 0), "it was removed by force, with {grace:?} seconds");

    kubectl(&["taint", "nodes", machine, &format!("{OUT_OF_SERVICE}=nodeshutdown:NoExecute")]).await?;
    sandbox
        .until("a new member has replaced it", |cluster| {
            let members: Vec<_> = cluster["status"]["members"].as_array().into_iter().flatten().collect();
            members.len() == 3 && members.iter().all(|found| found["id"] != *member)
        })
        .await
        .map(drop)
}
