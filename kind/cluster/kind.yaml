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
