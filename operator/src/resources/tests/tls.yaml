apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
  namespace: graphs
  uid: 5b1f1a34-6a0e-4d1c-9a55-0a4a3f1d7f10
spec:
  image:
    name: registry.example/silhouette-server:0.9.0
  storage:
    size: 10Gi
  tls:
    mode: Managed
