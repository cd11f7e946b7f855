apiVersion: v2
name: silhouette-operator
description: The operator for Silhouette clusters, with its custom resource definition
type: application
# The charts, the image and the programs have one version.
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.33.0-0"
keywords:
  - private information retrieval
  - oblivious key-value store
  - raft
  - operator
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  # "Full Lifecycle" requires backups, which Silhouette leaves out on purpose.
  artifacthub.io/operatorCapabilities: Seamless Upgrades
  artifacthub.io/images: |
    - name: silhouette
      image: silhouette:0.11.0
  artifacthub.io/crds: |
    - kind: SilhouetteCluster
      version: v1alpha1
      name: silhouetteclusters.silhouette.dev
      displayName: Silhouette cluster
      description: A cluster of Silhouette nodes
  artifacthub.io/crdsExamples: |
    - apiVersion: silhouette.dev/v1alpha1
      kind: SilhouetteCluster
      metadata:
        name: demo
      spec:
        replicas: 3
        image:
          name: silhouette:0.11.0
        storage:
          size: 20Gi
        tls:
          mode: Disabled
