# Values for the chart silhouette-cluster. They describe the same cluster as ../three-nodes.yaml, which explains them.
replicas: 3
storage:
  size: 1Gi
resources:
  memory: 1Gi
tls:
  mode: Managed
access:
  - {serviceAccount: {name: worker}, role: Worker, worker: "w{completion}", rounds: [graphs/*]}
  - {serviceAccount: {name: reader}, role: Reader, rounds: [graphs/*]}
