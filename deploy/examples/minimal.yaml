# The smallest cluster, for trying Silhouette: one node, so it survives no failure.
# docs/reference/silhouettecluster.md describes every field.
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
spec:
  replicas: 1
  image:
    name: silhouette:0.11.0
  storage:
    size: 1Gi
  resources:
    # Enough for one round of the default size.
    memory: 1Gi
  tls:
    mode: Managed
