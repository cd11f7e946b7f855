//! Faults of nodes: processes that hang, and disks that lose their data or are copied.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::json;

use super::{
    programs::{docker, kubectl},
    sandbox::Sandbox,
};

impl Sandbox {
    /// Freezes a pod's processes until [`resume`](Self::resume); connections to them stay open.
    pub async fn pause(&self, pod: &str) -> Result<()> {
        self.control_container(pod, "pause").await
    }

    /// Lets a paused pod continue.
    pub async fn resume(&self, pod: &str) -> Result<()> {
        self.control_container(pod, "resume").await
    }

    async fn control_container(&self, pod: &str, verb: &str) -> Result<()> {
        let machine = self.machine_of(pod).await?;
        let id =
            self.kubectl(&["get", "pod", pod, "-o", "jsonpath={.status.containerStatuses[0].containerID}"]).await?;
        let id = id.strip_prefix("containerd://").with_context(|| format!("{pod} has no container: {id:?}"))?;
        docker(&["exec", &machine, "ctr", "--namespace", "k8s.io", "tasks", verb, id]).await?;
        Ok(())
    }

    /// Restarts a pod with an empty volume, as after its disk was replaced. The volume's claim stays.
    pub async fn wipe_disk(&self, pod: &str) -> Result<()> {
        let (machine, path) = self.volume_of(pod).await?;
        // The next pod can only run on this machine, and must not start before the volume is empty.
        kubectl(&["cordon", &machine]).await?;
        self.kubectl(&["delete", "pod", pod, "--timeout=2m"]).await?;
        docker(&["exec", &machine, "find", &path, "-mindepth", "1", "-delete"]).await?;
        kubectl(&["uncordon", &machine]).await?;
        Ok(())
    }

    /// Takes a snapshot of the volume of a pod that runs.
    pub async fn snapshot_disk(&self, pod: &str) -> Result<PathBuf> {
        let ((machine, path), archive) = (self.volume_of(pod).await?, self.archive());
        self.pause(pod).await?;
        docker(&["exec", &machine, "tar", "--create", "--file", &archive, "--directory", &path, "."]).await?;
        self.resume(pod).await?;
        let snapshot = self.write(&format!("{pod}.tar"), "")?;
        docker(&["cp", &format!("{machine}:{archive}"), &snapshot.to_string_lossy()]).await?;
        Ok(snapshot)
    }

    /// Replaces the volume of a pod that does not run with a snapshot.
    pub async fn restore_snapshot(&self, pod: &str, snapshot: &Path) -> Result<()> {
        let ((machine, path), archive) = (self.volume_of(pod).await?, self.archive());
        docker(&["cp", &snapshot.to_string_lossy(), &format!("{machine}:{archive}")]).await?;
        docker(&["exec", &machine, "find", &path, "-mindepth", "1", "-delete"]).await?;
        docker(&["exec", &machine, "tar", "--extract", "--file", &archive, "--directory", &path]).await?;
        Ok(())
    }

    /// Unpacks a snapshot into a new volume that waits for a pod's next claim. kind has no driver for snapshots, which would do so.
    pub async fn offer_snapshot(&self, pod: &str, snapshot: &Path) -> Result<()> {
        const MACHINE: &str = "silhouette-worker";
        let (name, archive) = (format!("{}-{:08x}", self.name(), fastrand::u32(..)), self.archive());
        let path = format!("/var/{name}");
        docker(&["cp", &snapshot.to_string_lossy(), &format!("{MACHINE}:{archive}")]).await?;
        docker(&["exec", MACHINE, "mkdir", &path]).await?;
        docker(&["exec", MACHINE, "tar", "--extract", "--file", &archive, "--directory", &path]).await?;
        let on_machine = json!({ "key": "kubernetes.io/hostname", "operator": "In", "values": [MACHINE] });
        let volume = json!({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": name },
            "spec": {
                "accessModes": ["ReadWriteOnce"], "capacity": { "storage": "100Gi" }, "storageClassName": "standard",
                "claimRef": { "namespace": self.name(), "name": format!("data-{pod}") }, "hostPath": { "path": path },
                "nodeAffinity": { "required": { "nodeSelectorTerms": [{ "matchExpressions": [on_machine] }] } },
            },
        });
        let file = self.write("volume.json", &volume.to_string())?;
        kubectl(&["create", "--filename", &file.to_string_lossy()]).await.map(drop)
    }

    /// Where a snapshot is on a machine, on its way in or out.
    fn archive(&self) -> String {
        format!("/var/{}.tar", self.name())
    }

    /// Replaces the volume of a pod that does not run with a snapshot of its namesake's in another namespace.
    pub async fn restore_disk(&self, pod: &str, original: &Self) -> Result<()> {
        self.restore_snapshot(pod, &original.snapshot_disk(pod).await?).await?;
        // A backup tool restores the claim's annotations too.
        let claim = format!("pvc/data-{pod}");
        let annotations = &original.get(&claim).await?["metadata"]["annotations"];
        for name in ["silhouette.dev/cluster-id", "silhouette.dev/member-id"] {
            let value = annotations[name].as_str().with_context(|| format!("{claim} lacks {name}"))?;
            self.kubectl(&["annotate", "--overwrite", &claim, &format!("{name}={value}")]).await?;
        }
        Ok(())
    }

    /// The machine that has a pod's volume, and its folder there.
    async fn volume_of(&self, pod: &str) -> Result<(String, String)> {
        let volume = self.kubectl(&["get", "pvc", &format!("data-{pod}"), "-o", "jsonpath={.spec.volumeName}"]).await?;
        let field = async |path: &str| kubectl(&["get", "pv", &volume, "-o", &format!("jsonpath={path}")]).await;
        let machine = field("{.spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values[0]}").await?;
        Ok((machine, field("{.spec.hostPath.path}{.spec.local.path}").await?))
    }
}
