//! Volume claims: annotating, releasing, growing and deleting them.

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::{
    ResourceExt as _,
    api::{DeleteParams, Patch, PatchParams},
};
use serde_json::json;
use silhouette_operator::{
    execute::Outcome,
    ids::{MemberId, Ordinal},
    labels,
    observed::Origin,
    plan::Action,
};
use silhouette_tests::kubernetes::{until_gone, until_some};

use super::{Fixture, uid, version};

const CLAIM: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-demo-0, labels: {silhouette.dev/cluster: demo}, annotations: {example.org/note: mine}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";
const NAME: &str = "data-demo-0";

fn annotate(claim: &PersistentVolumeClaim) -> Result<Action> {
    Ok(Action::AnnotateClaim {
        origin: Origin::Seen,
        ordinal: Ordinal(0),
        claim: uid(claim)?,
        seen: version(claim),
        cluster: "c0ffee".into(),
        member: MemberId(3),
        index: None,
    })
}

fn release(claim: &PersistentVolumeClaim) -> Result<Action> {
    Ok(Action::ReleaseClaim { ordinal: Ordinal(0), claim: uid(claim)?, seen: version(claim) })
}

fn delete(claim: &PersistentVolumeClaim) -> Result<Action> {
    Ok(Action::DeleteClaim { ordinal: Ordinal(0), claim: uid(claim)?, seen: version(claim) })
}

#[tokio::test]
async fn annotating_a_released_claim_cancels_its_planned_deletion() -> Result<()> {
    let fixture = Fixture::new().await?;
    let claims = fixture.api::<PersistentVolumeClaim>();
    fixture.namespace.apply(CLAIM).await?;
    // The controller that protects claims writes to each new one.
    let protected = |claim: &PersistentVolumeClaim| !claim.finalizers().is_empty();
    let created = until_some(&claims, NAME, "it is protected", protected).await?;
    ensure!(fixture.execute(&annotate(&created)?).await == Outcome::Done, "refused");
    ensure!(fixture.execute(&release(&created)?).await == Outcome::Overtaken, "released by an old step");
    let annotated = claims.get(NAME).await?;
    ensure!(fixture.execute(&release(&annotated)?).await == Outcome::Done, "refused");
    let released = claims.get(NAME).await?;
    let annotations = released.annotations();
    ensure!(annotations.get(labels::RELEASED).is_some_and(|mark| mark == labels::TRUE), "{annotations:?}");
    ensure!(annotations.get(labels::MEMBER_ID).is_some_and(|member| member == "3"), "{annotations:?}");
    let deletion = delete(&released)?;
    ensure!(fixture.execute(&annotate(&released)?).await == Outcome::Done, "refused");
    ensure!(fixture.execute(&deletion).await == Outcome::Overtaken, "deleted although it was taken back");
    let kept = claims.get(NAME).await?;
    let annotations = kept.annotations();
    ensure!(kept.metadata.deletion_timestamp.is_none() && !annotations.contains_key(labels::RELEASED), "{kept:?}");
    ensure!(annotations.contains_key("example.org/note"), "a user's annotation was removed: {annotations:?}");
    ensure!(fixture.execute(&delete(&kept)?).await == Outcome::Done, "refused");
    until_gone(&claims, NAME).await?;
    fixture.namespace.passed();
    Ok(())
}

const CLASSES: &str = "
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: grows}
provisioner: example.org/none
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: stays}
provisioner: example.org/none
";

#[tokio::test]
async fn a_volume_grows_if_its_class_allows_it() -> Result<()> {
    let fixture = Fixture::new().await?;
    let claims = fixture.api::<PersistentVolumeClaim>();
    fixture.namespace.apply(CLASSES).await?;
    for (ordinal, class, expected) in [(0, "grows", Outcome::Done), (1, "stays", Outcome::Refused)] {
        let name = format!("data-demo-{ordinal}");
        let spec = format!("spec: {{storageClassName: {class}, volumeName: {class}, ");
        fixture.namespace.apply(&CLAIM.replace(NAME, &name).replace("spec: {", &spec)).await?;
        // There is no volume provisioner here.
        let bound = json!({ "status": { "phase": "Bound", "capacity": { "storage": "1Gi" } } });
        claims.patch_status(&name, &PatchParams::default(), &Patch::Merge(&bound)).await?;
        let mut outcome = Outcome::Overtaken;
        while outcome == Outcome::Overtaken {
            let seen = claims.get(&name).await?;
            let (claim, seen) = (uid(&seen)?, version(&seen));
            outcome =
                fixture.execute(&Action::GrowClaim { ordinal: Ordinal(ordinal), claim, seen, bytes: 2 << 30 }).await;
        }
        ensure!(outcome == expected, "{class}: {outcome:?}");
    }
    let asked = claims.get(NAME).await?.spec.and_then(|spec| spec.resources?.requests?.remove("storage"));
    ensure!(asked.is_some_and(|size| size.0 == "2Gi"), "it does not ask for more");
    fixture.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn another_claim_of_the_same_name_is_left_alone() -> Result<()> {
    let fixture = Fixture::new().await?;
    let claims = fixture.api::<PersistentVolumeClaim>();
    fixture.namespace.apply(CLAIM).await?;
    let first = claims.get(NAME).await?;
    claims.delete(NAME, &DeleteParams::default()).await?;
    until_gone(&claims, NAME).await?;
    ensure!(
        fixture.execute(&delete(&first)?).await == Outcome::Overtaken,
        "deleting a missing claim was not reported as stale"
    );
    fixture.namespace.apply(CLAIM).await?;
    for old in [annotate(&first)?, release(&first)?, delete(&first)?] {
        let outcome = fixture.execute(&old).await;
        ensure!(outcome == Outcome::Overtaken, "{old:?} ended as {outcome:?}");
    }
    let second = claims.get(NAME).await?;
    ensure!(second.metadata.deletion_timestamp.is_none() && second.annotations().len() == 1, "{second:?}");
    fixture.namespace.passed();
    Ok(())
}
