# Values for the chart silhouette-cluster. They describe the same cluster as ../production.yaml, which explains them.
replicas: 3
storage:
  size: 20Gi
resources:
  memory: 4Gi
  cpu:
    request: 500m
scheduling:
  topology:
    # Set minDomains only for a new cluster.
    - {key: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule, minDomains: 3}
tls:
  mode: Managed
access:
  - {serviceAccount: {name: worker}, role: Worker, worker: "w{completion}", rounds: [graphs/*], storage: 2Gi, openRounds: 16}
  - {serviceAccount: {name: reader}, role: Reader, rounds: [graphs/*]}
networkPolicy:
  clients:
    - podSelector: {matchLabels: {app: worker}}
# With this label, the network policy admits the pod of `helm test`.
test:
  podLabels: {app: worker}
