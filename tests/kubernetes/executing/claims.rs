//! Volume claims: notes, marks, deletion.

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
    plan::Action,
};
use silhouette_tests::kubernetes::until_gone;

use super::{Scene, uid, version};

const CLAIM: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-demo-0, labels: {silhouette.dev/cluster: demo}, annotations: {example.org/note: mine}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";
const NAME: &str = "data-demo-0";

fn annotated(claim: &PersistentVolumeClaim) -> Result<Action> {
    Ok(Action::AnnotateClaim {
        ordinal: Ordinal(0),
        claim: uid(claim)?,
        seen: version(claim),
        cluster: "c0ffee".into(),
        member: MemberId(3),
    })
}

fn released(claim: &PersistentVolumeClaim) -> Result<Action> {
    Ok(Action::ReleaseClaim { ordinal: Ordinal(0), claim: uid(claim)?, seen: version(claim) })
}

fn deleted(claim: &PersistentVolumeClaim) -> Result<Action> {
    Ok(Action::DeleteClaim { ordinal: Ordinal(0), claim: uid(claim)?, seen: version(claim) })
}

#[tokio::test]
async fn an_operator_that_needs_a_released_claim_takes_it_back_before_its_deletion_lands() -> Result<()> {
    let scene = Scene::new().await?;
    let claims = scene.api::<PersistentVolumeClaim>();
    scene.namespace.apply(CLAIM).await?;
    // The controller that protects claims writes to each new one.
    let protected = |claim: &PersistentVolumeClaim| !claim.finalizers().is_empty();
    let made = silhouette_tests::kubernetes::until_some(&claims, NAME, "it is protected", protected).await?;
    ensure!(scene.execute(&annotated(&made)?).await == Outcome::Done, "refused");
    ensure!(scene.execute(&released(&made)?).await == Outcome::Overtaken, "released by an old step");
    let noted = claims.get(NAME).await?;
    ensure!(scene.execute(&released(&noted)?).await == Outcome::Done, "refused");
    let marked = claims.get(NAME).await?;
    let notes = marked.annotations();
    ensure!(notes.get(labels::RELEASED).is_some_and(|mark| mark == labels::TRUE), "{notes:?}");
    ensure!(notes.get(labels::MEMBER_ID).is_some_and(|member| member == "3"), "{notes:?}");
    let deletion = deleted(&marked)?;
    ensure!(scene.execute(&annotated(&marked)?).await == Outcome::Done, "refused");
    ensure!(scene.execute(&deletion).await == Outcome::Overtaken, "deleted although it was taken back");
    let kept = claims.get(NAME).await?;
    let notes = kept.annotations();
    ensure!(kept.metadata.deletion_timestamp.is_none() && !notes.contains_key(labels::RELEASED), "{kept:?}");
    ensure!(notes.contains_key("example.org/note"), "what others wrote is gone: {notes:?}");
    ensure!(scene.execute(&deleted(&kept)?).await == Outcome::Done, "refused");
    until_gone(&claims, NAME).await?;
    scene.namespace.passed();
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
    let scene = Scene::new().await?;
    let claims = scene.api::<PersistentVolumeClaim>();
    scene.namespace.apply(CLASSES).await?;
    for (place, class, expected) in [(0, "grows", Outcome::Done), (1, "stays", Outcome::Refused)] {
        let name = format!("data-demo-{place}");
        let spec = format!("spec: {{storageClassName: {class}, volumeName: {class}, ");
        scene.namespace.apply(&CLAIM.replace(NAME, &name).replace("spec: {", &spec)).await?;
        // There is no volume provisioner here.
        let bound = json!({ "status": { "phase": "Bound", "capacity": { "storage": "1Gi" } } });
        claims.patch_status(&name, &PatchParams::default(), &Patch::Merge(&bound)).await?;
        let mut carried = Outcome::Overtaken;
        while carried == Outcome::Overtaken {
            let seen = claims.get(&name).await?;
            let (claim, seen) = (uid(&seen)?, version(&seen));
            carried = scene.execute(&Action::GrowClaim { ordinal: Ordinal(place), claim, seen, bytes: 2 << 30 }).await;
        }
        ensure!(carried == expected, "{class}: {carried:?}");
    }
    let asked = claims.get(NAME).await?.spec.and_then(|spec| spec.resources?.requests?.remove("storage"));
    ensure!(asked.is_some_and(|size| size.0 == "2Gi"), "it does not ask for more");
    scene.namespace.passed();
    Ok(())
}

#[tokio::test]
async fn another_claim_of_the_same_name_is_left_alone() -> Result<()> {
    let scene = Scene::new().await?;
    let claims = scene.api::<PersistentVolumeClaim>();
    scene.namespace.apply(CLAIM).await?;
    let first = claims.get(NAME).await?;
    claims.delete(NAME, &DeleteParams::default()).await?;
    until_gone(&claims, NAME).await?;
    ensure!(scene.execute(&deleted(&first)?).await == Outcome::Overtaken, "what is gone was deleted");
    scene.namespace.apply(CLAIM).await?;
    for old in [annotated(&first)?, released(&first)?, deleted(&first)?] {
        let carried = scene.execute(&old).await;
        ensure!(carried == Outcome::Overtaken, "{old:?} ended as {carried:?}");
    }
    let second = claims.get(NAME).await?;
    ensure!(second.metadata.deletion_timestamp.is_none() && second.annotations().len() == 1, "{second:?}");
    scene.namespace.passed();
    Ok(())
}
