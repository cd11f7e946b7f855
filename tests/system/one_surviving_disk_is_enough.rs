//! `cluster recover` founds a cluster from one disk, and refuses whenever the old cluster could still take writes.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{
    Client, RoundSpec,
    lists::{KeyKind, ListBuilder, SigningKey},
};
use silhouette_harness::{
    certificates::Certificates,
    cluster::Cluster,
    configuration::Configuration,
    control::{Control, UNHEALTHY},
    rounds::{live_members, published},
    waiting::eventually,
};
use silhouette_proto::v1::CheckReason;
use silhouette_tests::system::{
    caches::{check_queries, publish_tables, with_small_budget},
    next_seed,
    recovery::{Contents, lose_other_disks, recover, until_without_leader},
};

async fn cluster_id(cluster: &Cluster, index: usize) -> Result<String> {
    Ok(cluster.node(index).wire()?.identity().await?.cluster_id)
}

async fn member_name(cluster: &Cluster, index: usize) -> Result<String> {
    Ok(cluster.node(index).wire()?.identity().await?.name)
}

/// Runs `cluster recover` with these flags, and checks that it fails with a message that contains `why`.
async fn is_refused(control: &Control, flags: &[&str], why: &str) -> Result<()> {
    let outcome = control.run(&[&["cluster", "recover", "--yes"], flags].concat()).await?;
    ensure!(outcome.code != 0 && outcome.stderr.contains(why), "{outcome:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn all_rounds_are_served_after_two_disks_are_lost_and_the_old_disks_cannot_return() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let (contents, lost) = (Contents::publish(&cluster).await?, cluster_id(&cluster, 0).await?);
    is_refused(&cluster.control(), &[], "has a leader, so it needs no recovery").await?;

    let survivor = cluster.follower().await?;
    let (returning, old_disk) = ((survivor + 1) % 3, cluster.folder().join("old-disk"));
    cluster.node_mut(returning).kill()?;
    fs::rename(cluster.node(returning).data(), &old_disk)?;
    fs::create_dir(cluster.node(returning).data())?;
    lose_other_disks(&mut cluster, survivor).await?;
    let status = cluster.control().run(&["cluster", "status"]).await?;
    ensure!(status.code == UNHEALTHY && status.stdout.contains("$ silhouettectl cluster recover"), "{status:?}");
    ensure!(!status.stdout.contains("cluster add"), "it advises a command that needs a leader: {status:?}");

    let dry_run = cluster.control().run(&["cluster", "recover", "--dry-run"]).await?;
    ensure!(dry_run.code == 0 && dry_run.stderr.contains("revoked tokens and older lists can return"), "{dry_run:?}");
    ensure!(cluster.control().run(&["cluster", "recover"]).await?.code != 0, "it has not asked");
    assert_eq!(cluster_id(&cluster, survivor).await?, lost);

    recover(&cluster).await?;
    assert_ne!(cluster_id(&cluster, survivor).await?, lost);
    contents.check(&cluster).await?;
    is_refused(&cluster.control(), &[], "has a leader, so it needs no recovery").await?;

    cluster.node_mut(returning).wipe()?;
    fs::rename(&old_disk, cluster.node(returning).data())?;
    cluster.node_mut(returning).start().await?;
    cluster.node(returning).unready_for(CheckReason::GivenUp).await?;
    published(&cluster, "afterwards", &RoundSpec::for_workers(1), 1).await?;
    assert_eq!(cluster_id(&cluster, returning).await?, lost);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn cold_tables_and_one_that_has_just_become_ready_are_all_recovered() -> Result<()> {
    let mut cluster = Cluster::of(3, with_small_budget(Configuration::short_times())).await?;
    let survivor = cluster.leader().await?;
    // The survivor dies while it may still be storing the last table, and destroying the pairs of the one before.
    let tables = publish_tables(&cluster.client_of(survivor)?).await?;
    cluster.kill_all();
    cluster.node_mut(survivor).start().await?;
    lose_other_disks(&mut cluster, survivor).await?;
    recover(&cluster).await?;
    cluster.settled().await?;
    check_queries(&cluster, &tables).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_do_not_answer_must_be_declared_lost_and_the_command_can_be_repeated() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let contents = Contents::publish(&cluster).await?;
    let (second, third) = (member_name(&cluster, 1).await?, member_name(&cluster, 2).await?);
    [1, 2].into_iter().try_for_each(|index| cluster.node_mut(index).wipe())?;
    until_without_leader(&cluster, 0).await?;
    let control = cluster.control();
    is_refused(&control, &[], "so a majority may still exist").await?;
    is_refused(&control, &["--lost", &second], &format!("({third} at ")).await?;
    is_refused(&control, &["--lost", &format!("{second},typo")], "typo is not the id or name of another member")
        .await?;

    let alone = control.run(&["cluster", "recover", "--yes", "--lost", &format!("{second},{third}")]).await?;
    ensure!(alone.code == 0 && alone.stderr.contains("only one copy of its data"), "{alone:?}");
    let recovered = cluster_id(&cluster, 0).await?;
    cluster.node_mut(1).start().await?;
    is_refused(&control, &["--timeout", "3s"], &cluster.endpoints()[2]).await?;
    cluster.node_mut(2).start().await?;
    recover(&cluster).await?;
    assert_eq!(cluster_id(&cluster, 2).await?, recovered);
    contents.check(&cluster).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_is_cut_off_is_not_recovered_while_the_others_answer() -> Result<()> {
    let cluster = Cluster::with_links(3, Configuration::short_times()).await?;
    let cut_off = cluster.follower().await?;
    cluster.links()?.isolate(cut_off);
    until_without_leader(&cluster, cut_off).await?;
    let others =
        [member_name(&cluster, (cut_off + 1) % 3).await?, member_name(&cluster, (cut_off + 2) % 3).await?].join(",");
    let alone = Control::new(vec![cluster.endpoints().swap_remove(cut_off)]);
    is_refused(&alone, &["--lost", &others], "is not lost: it answers at").await?;
    is_refused(&cluster.control(), &[], "has a leader").await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_the_survivor_does_not_hold_is_reported_as_lost() -> Result<()> {
    let mut cluster = Cluster::of(3, Configuration::short_times().number("rounds.shred_grace_ms", 100)).await?;
    let (uid, _) = published(&cluster, "gone", &RoundSpec::for_workers(1), 1).await?;
    cluster.settled().await?;
    cluster.node(0).wire()?.destroyed_by(&uid.to_string(), &live_members(&cluster).await?).await?;
    (0..3).try_for_each(|index| cluster.node_mut(index).kill())?;
    fs::remove_dir_all(cluster.node(0).data().join("encodings"))?;
    cluster.node_mut(0).start().await?;
    lose_other_disks(&mut cluster, 0).await?;
    cluster.control().run(&["cluster", "recover", "--yes"]).await?.succeeded()?;
    eventually("the round is reported", async || {
        let status = cluster.control().run(&["cluster", "status"]).await?;
        ensure!(status.stdout.contains("round/gone: it is lost"), "{status:?}");
        Ok(())
    })
    .await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_follows_a_recovered_cluster() -> Result<()> {
    let (mut cluster, key) = (Cluster::of_three().await?, SigningKey::generate()?);
    let publish = async |cluster: &Cluster, day: u8| {
        let mut list = ListBuilder::seeded(KeyKind::Text, next_seed()?)?;
        list.add(b"listed", &[day])?;
        cluster.client()?.series("daily").publish_hashed(list.finish()?).sign_with(key.clone()).await?;
        cluster.settled().await
    };
    publish(&cluster, 1).await?;
    let mut mirror = cluster.mirror("mirror", Configuration::short_times().set("mirror.series", json!(["daily"])))?;
    mirror.start().await?;
    let reader = Client::builder().endpoint(mirror.addresses().client.to_string()).build()?;
    let series = reader.series("daily").verified_by([key.public_key()])?;
    let serves = async |day: u8| {
        eventually("the mirror serves the current list", async || {
            let found = series.get_many(["listed", "absent"]).await?;
            ensure!(found.answers.values() == [Some(vec![day]), None] && !found.edition.possibly_old, "{found:?}");
            Ok(())
        })
        .await
    };
    serves(1).await?;
    lose_other_disks(&mut cluster, 0).await?;
    recover(&cluster).await?;
    mirror.logs("the cluster was rebuilt").await?;
    serves(1).await?;
    publish(&cluster, 2).await?;
    serves(2).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovery_needs_an_administrator_is_audited_and_keeps_tokens_and_revocations() -> Result<()> {
    let (mut cluster, certificates) = Certificates::cluster(3, Configuration::short_times()).await?;
    let control = cluster.control();
    let kept = certificates.token(&control, "kept", &["--worker", "w0"]).await?;
    let revoked = certificates.token(&control, "revoked", &["--worker", "w1"]).await?;
    let operator = certificates.token(&control, "operator", &["--role", "operator"]).await?;
    let (token, folder) = (revoked.display().to_string(), certificates.path("").display().to_string());
    control.run(&["token", "revoke", &token, "--dir", &folder, "--yes"]).await?.succeeded()?;
    lose_other_disks(&mut cluster, 0).await?;

    let client_with = |token| certificates.client(cluster.endpoints()).token_file(token).build();
    let refused =
        client_with(&operator)?.cluster().plan_recovery(&[]).await.err().context("an operator may recover")?;
    assert_eq!(refused.reason(), "FORBIDDEN");
    let administrator = control.with_certificate(Some(certificates.path("administrator")));
    administrator.run(&["cluster", "recover", "--yes"]).await?.succeeded()?;
    let log = cluster.node(0).log()?;
    let audited = log.lines().find(|line| line.contains(r#""action":"Recover""#)).context("it is not audited")?;
    ensure!(audited.contains("administrator") && audited.contains(&cluster_id(&cluster, 0).await?), "{audited}");

    let spec = RoundSpec::for_workers(2);
    client_with(&kept)?.start_and_publish("afterwards", &spec, "w0", [("key", "1")]).await?;
    let refused = client_with(&revoked)?.list_rounds().await.err().context("a revoked token is accepted")?;
    assert_eq!(refused.reason(), "UNAUTHENTICATED");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn diagnostics_do_not_grow_with_the_names_of_workers() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, names) = (cluster.client()?, ["first-worker", "second-worker"]);
    for (id, publishers) in [("open", &names[..1]), ("ready", &names[..])] {
        let uid = client.start_round(id, &RoundSpec::for_named_workers(names)).await?.uid;
        for name in publishers {
            client.publish(uid, *name, [(*name, "1")]).await?;
        }
    }
    client.wait(client.get_round("ready").await?.uid).await?;
    let rounds = client.cluster().diagnostics(&cluster.endpoints()[0].parse()?).await?.rounds;
    let counts: Vec<_> = rounds.iter().map(|round| (round.workers_published, round.workers_expected)).collect();
    ensure!(counts == [(1, 2), (2, 2)] && !format!("{rounds:?}").contains("-worker"), "{rounds:?}");
    cluster.passed();
    Ok(())
}
