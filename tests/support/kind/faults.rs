//! Faults of nodes: processes that hang, and disks that lose their data.

use anyhow::{Context as _, Result};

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
        let machine = self.machine_of(pod).await?;
        let claim = format!("data-{pod}");
        let volume = self.kubectl(&["get", "pvc", &claim, "-o", "jsonpath={.spec.volumeName}"]).await?;
        let path = "jsonpath={.spec.hostPath.path}{.spec.local.path}";
        let path = kubectl(&["get", "pv", &volume, "-o", path]).await?;
        // The next pod can only run on this machine, and must not start before the volume is empty.
        kubectl(&["cordon", &machine]).await?;
        self.kubectl(&["delete", "pod", pod, "--timeout=2m"]).await?;
        docker(&["exec", &machine, "find", &path, "-mindepth", "1", "-delete"]).await?;
        kubectl(&["uncordon", &machine]).await?;
        Ok(())
    }
}
