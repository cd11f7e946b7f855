# One control plane and three workers: each of three members of a Silhouette cluster gets its own machine.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
  - role: control-plane
  - role: worker
  - role: worker
  - role: worker
kubeadmConfigPatches:
  - |
    kind: KubeletConfiguration
    # Some machines have only version 1 of control groups.
    failCgroupV1: false
    # Changed Secrets reach pods after this time, instead of a minute.
    syncFrequency: 10s
  - |
    kind: ClusterConfiguration
    # A single control plane needs no election. With one, these programs exit whenever a busy machine stalls for 10 seconds.
    controllerManager: {extraArgs: {leader-elect: "false"}}
    scheduler: {extraArgs: {leader-elect: "false"}}
    # Other tests' syncs on the same disk would delay etcd's by seconds. A power cut may therefore destroy the cluster.
    etcd: {local: {extraArgs: {unsafe-no-fsync: "true"}}}
