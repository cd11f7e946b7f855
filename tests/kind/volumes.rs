//! Volumes that grow, or move to another class.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_harness::traffic::Traffic;
use silhouette_tests::kind::{PodWatcher, Sandbox, docker};

/// The volumes of this Kubernetes cannot grow, and a cluster that asks for larger ones reports that and keeps running.
#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_volume_that_cannot_grow_is_reported_and_the_size_can_be_taken_back() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let pods = sandbox.pods().await?;
    sandbox.apply(3, &["--set", "storage.size=2Gi"]).await?;
    sandbox.until_reported("Stalled", "VolumeNotExpandable", "status.volumeSize").await?;
    sandbox.apply(3, &[]).await.context("the size cannot be taken back")?;
    sandbox.settled(3).await?;
    ensure!(sandbox.pods().await? == pods, "a pod was replaced");
    sandbox.passed().await
}

/// Creates a `StorageClass` with the name of the namespace.
async fn create_class(sandbox: &Sandbox, provisioner: &str) -> Result<()> {
    let class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": { "name": sandbox.name() },
        "provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true,
    });
    sandbox.create(&class.to_string()).await
}

/// The volume is a tmpfs, which the test resizes in place of a storage driver.
#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_full_volume_grows_and_its_node_continues_in_the_same_pod() -> Result<()> {
    const MACHINE: &str = "silhouette-worker";
    let sandbox = Sandbox::new().await?;
    let (name, path) = (sandbox.name().to_owned(), format!("/mnt/{}", sandbox.name()));
    let on_machine = async |script: String| docker(&["exec", MACHINE, "sh", "-c", &script]).await;
    on_machine(format!("mkdir -p {path} && mount -t tmpfs -o size=1g tmpfs {path}")).await?;
    create_class(&sandbox, "kubernetes.io/no-provisioner").await?;
    let volume = |size: &str| {
        let machine = json!({ "key": "kubernetes.io/hostname", "operator": "In", "values": [MACHINE] });
        let spec = json!({
            "storageClassName": name, "capacity": { "storage": size }, "accessModes": ["ReadWriteOnce"],
            "local": { "path": path },
            "nodeAffinity": { "required": { "nodeSelectorTerms": [{ "matchExpressions": [machine] }] } },
        });
        json!({ "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": name }, "spec": spec })
            .to_string()
    };
    sandbox.create(&volume("1Gi")).await?;
    let class = format!("storage.storageClassName={name}");
    sandbox.apply(1, &["--set", &class]).await?;
    sandbox.settled(1).await?;
    let (pods, round) = (sandbox.pods().await?, sandbox.publish("before").await?);

    // Keep filling it, since the node frees its reserve when the disk is full.
    let fill =
        format!("touch {path}/filling; while [ -e {path}/filling ]; do cat /dev/zero >>{path}/filler; sleep 0.1; done");
    docker(&["exec", "--detach", MACHINE, "sh", "-c", &fill]).await?;
    let full = sandbox.until_reported("Degraded", "StorageFailed", "increase storage.size").await;
    on_machine(format!("rm {path}/filling")).await?;
    full?;

    sandbox.apply(1, &["--set", &class, "--set", "storage.size=2Gi"]).await?;
    sandbox.wait("pvc/data-demo-0", "jsonpath={.spec.resources.requests.storage}=2Gi").await?;
    on_machine(format!("mount -o remount,size=2g {path}")).await?;
    sandbox.create(&volume("2Gi")).await?;
    sandbox.set_status("pvc/data-demo-0", json!({ "capacity": { "storage": "2Gi" } })).await?;
    sandbox.settled(1).await?;
    sandbox.answers(&round).await?;
    sandbox.publish("after").await?;
    ensure!(sandbox.pods().await? == pods, "the pod was replaced");
    let template = &sandbox.get("statefulset/demo").await?["spec"]["volumeClaimTemplates"][0]["spec"];
    ensure!(template["resources"]["requests"]["storage"] == "2Gi", "new members would get {template}");
    sandbox.kubectl(&["delete", "pv,storageclass", &name, "--wait=false"]).await?;
    sandbox.passed().await?;
    on_machine(format!("umount {path}")).await.map(drop)
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn members_move_to_another_class_one_at_a_time_and_a_mistyped_one_stops_at_the_first() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    create_class(&sandbox, "rancher.io/local-path").await?;
    let client = sandbox.client()?;
    let traffic = Traffic::begin(client.clone(), sandbox.reader()?);
    let pod_watcher = PodWatcher::of(&sandbox, 3).await?;

    sandbox.apply(3, &["--set", "storage.storageClassName=mistyped"]).await?;
    sandbox.until_reported("Degraded", "VotersNotReady", "mistyped").await?;
    sandbox.apply(3, &["--set", &format!("storage.storageClassName={}", sandbox.name())]).await?;
    sandbox.settled(3).await?;
    let classes = sandbox.kubectl(&["get", "pvc", "-o", "jsonpath={.items[*].spec.storageClassName}"]).await?;
    ensure!(classes.split(' ').eq([sandbox.name(); 3]), "{classes}");
    traffic.end(&client).await?;
    let roll = pod_watcher.end()?;
    ensure!(roll.fewest_ready >= 2, "only {} pods were Ready at one point", roll.fewest_ready);
    sandbox.kubectl(&["delete", "storageclass", sandbox.name()]).await?;
    sandbox.passed().await
}
