# A list that anyone may query privately, also from a browser: one node takes new versions of it, and two mirrors answer.
# docs/operating/mirrors.md continues from here.
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
spec:
  replicas: 1
  image:
    name: silhouette:0.5.0
  storage:
    size: 1Gi
  resources:
    memory: 1Gi
  tls:
    mode: Managed
  access:
    # Pods with this service account may replace the list, and nothing else.
    - serviceAccount:
        name: publisher
      role: Publisher
      series: [blocklist]
  mirrors:
    # Remove this field to leave it to an autoscaler.
    replicas: 2
    publicSeries: [blocklist]
    origins: ["*"]
    resources:
      memory: 512Mi
