# Three small nodes, for trying Silhouette. The cluster survives the loss of one pod. Its pods go to different machines if
# there are several, and share one otherwise, as on `kind create cluster`.
# docs/reference/silhouettecluster.md describes every field, and values/three-nodes.yaml is the same cluster for Helm.
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
spec:
  replicas: 3
  image:
    name: silhouette:0.11.0
  storage:
    size: 1Gi
  resources:
    memory: 1Gi
  tls:
    mode: Managed
  access:
    # Pod 3 of an indexed Job with this service account publishes as w3.
    - serviceAccount:
        name: worker
      role: Worker
      worker: w{completion}
      rounds: [graphs/*]
    # A token of this account can look up what the workers have published, for example from a laptop.
    - serviceAccount:
        name: reader
      role: Reader
      rounds: [graphs/*]
