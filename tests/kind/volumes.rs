//! Volumes that grow, or move to another class.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_tests::{
    harness::{traffic::Traffic, waiting::eventually},
    kind::{Onlooker, Room, docker},
};

/// The volumes of this Kubernetes cannot grow, and a cluster that asks for larger ones reports that and keeps running.
#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_volume_that_cannot_grow_is_told_and_the_size_can_be_taken_back() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    let pods = room.pods().await?;
    room.apply(3, &["--set", "storage.size=2Gi"]).await?;
    room.is_told("Stalled", "VolumeNotExpandable", "status.volumeSize").await?;
    room.apply(3, &[]).await.context("the size cannot be taken back")?;
    room.settled(3).await?;
    ensure!(room.pods().await? == pods, "a pod was replaced");
    room.passed().await
}

/// Creates a `StorageClass` with the name of the namespace.
async fn create_class(room: &Room, provisioner: &str) -> Result<()> {
    let class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": { "name": room.name() },
        "provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true,
    });
    room.create(&class.to_string()).await
}

/// The test plays the storage driver of a tmpfs.
#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_full_volume_grows_and_its_node_continues_in_the_same_pod() -> Result<()> {
    const MACHINE: &str = "silhouette-worker";
    let room = Room::new().await?;
    let (name, path) = (room.name().to_owned(), format!("/mnt/{}", room.name()));
    let on_machine = async |script: String| docker(&["exec", MACHINE, "sh", "-c", &script]).await;
    on_machine(format!("mkdir -p {path} && mount -t tmpfs -o size=1g tmpfs {path}")).await?;
    create_class(&room, "kubernetes.io/no-provisioner").await?;
    let volume = |size: &str| {
        let there = json!({ "key": "kubernetes.io/hostname", "operator": "In", "values": [MACHINE] });
        let spec = json!({
            "storageClassName": name, "capacity": { "storage": size }, "accessModes": ["ReadWriteOnce"],
            "local": { "path": path },
            "nodeAffinity": { "required": { "nodeSelectorTerms": [{ "matchExpressions": [there] }] } },
        });
        json!({ "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": name }, "spec": spec })
            .to_string()
    };
    room.create(&volume("1Gi")).await?;
    let class = format!("storage.storageClassName={name}");
    room.apply(1, &["--set", &class]).await?;
    room.settled(1).await?;
    let (pods, round) = (room.pods().await?, room.publish("before").await?);

    // Again and again, since the node gives up its reserve.
    let fill =
        format!("touch {path}/filling; while [ -e {path}/filling ]; do cat /dev/zero >>{path}/filler; sleep 0.1; done");
    docker(&["exec", "--detach", MACHINE, "sh", "-c", &fill]).await?;
    let full = room.is_told("Degraded", "StorageFailed", "increase storage.size").await;
    on_machine(format!("rm {path}/filling")).await?;
    full?;

    room.apply(1, &["--set", &class, "--set", "storage.size=2Gi"]).await?;
    room.wait("pvc/data-demo-0", "jsonpath={.spec.resources.requests.storage}=2Gi").await?;
    on_machine(format!("mount -o remount,size=2g {path}")).await?;
    room.create(&volume("2Gi")).await?;
    room.set_status("pvc/data-demo-0", json!({ "capacity": { "storage": "2Gi" } })).await?;
    room.settled(1).await?;
    room.answers(&round).await?;
    room.publish("after").await?;
    ensure!(room.pods().await? == pods, "the pod was replaced");
    let template = &room.get("statefulset/demo").await?["spec"]["volumeClaimTemplates"][0]["spec"];
    ensure!(template["resources"]["requests"]["storage"] == "2Gi", "new members would get {template}");
    room.kubectl(&["delete", "pv,storageclass", &name, "--wait=false"]).await?;
    room.passed().await?;
    on_machine(format!("umount {path}")).await.map(drop)
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn members_move_to_another_class_one_at_a_time_and_a_mistyped_one_stops_at_the_first() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    create_class(&room, "rancher.io/local-path").await?;
    let client = room.client()?;
    let traffic = Traffic::begin(client.clone(), room.reader()?);
    let onlooker = Onlooker::of(&room, 3).await?;

    room.apply(3, &["--set", "storage.storageClassName=mistyped"]).await?;
    room.is_told("Degraded", "VotersNotReady", "mistyped").await?;
    room.apply(3, &["--set", &format!("storage.storageClassName={}", room.name())]).await?;
    let is_corrected = async || {
        let set = room.get("statefulset/demo").await?;
        ensure!(set["spec"]["volumeClaimTemplates"][0]["spec"]["storageClassName"] == room.name());
        Ok(())
    };
    eventually("new claims get the right class", is_corrected).await?;
    room.kubectl(&["delete", "pvc/data-demo-2", "pod/demo-2"]).await?;

    room.settled(3).await?;
    let classes = room.kubectl(&["get", "pvc", "-o", "jsonpath={.items[*].spec.storageClassName}"]).await?;
    ensure!(classes.split(' ').eq([room.name(); 3]), "{classes}");
    traffic.end(&client).await?;
    let roll = onlooker.end()?;
    ensure!(roll.fewest_ready >= 2, "{} pods were Ready at some time", roll.fewest_ready);
    room.kubectl(&["delete", "storageclass", room.name()]).await?;
    room.passed().await
}
