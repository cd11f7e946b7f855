# A starting point for production: three nodes in different zones, with TLS, that only the workers and their readers may use.
# It needs machines in three zones, with the label topology.kubernetes.io/zone. three-nodes.yaml runs anywhere.
# docs/reference/silhouettecluster.md describes every field, and values/production.yaml is the same cluster for Helm.
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
spec:
  replicas: 3
  image:
    name: silhouette:0.11.0
  storage:
    # Add storageClassName if Kubernetes has no default class.
    size: 20Gi
  resources:
    # 70 % of it is for rounds.
    memory: 4Gi
    cpu:
      request: 500m
  scheduling:
    topology:
      # Remove this entry if Kubernetes has fewer than three zones.
      - key: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
        # A pod waits for a machine in a third zone, instead of sharing a zone with another. Set this only for a new cluster.
        # In a running one, two volumes may be in the same zone already, and one of their pods could then not start again.
        minDomains: 3
  tls:
    mode: Managed
  access:
    # Pod 3 of an indexed Job with this service account publishes as w3.
    - serviceAccount:
        name: worker
      role: Worker
      worker: w{completion}
      # This team's rounds, and its share of the cluster.
      rounds: [graphs/*]
      storage: 2Gi
      openRounds: 16
    # A token of this account can look up what the workers have published, for example from a laptop.
    - serviceAccount:
        name: reader
      role: Reader
      rounds: [graphs/*]
  # This takes effect only where the network enforces policies.
  networkPolicy:
    clients:
      - podSelector:
          matchLabels:
            app: worker
