apiVersion: v2
name: silhouette-cluster
description: A Silhouette cluster, as a SilhouetteCluster resource for the operator
type: application
# The charts, the image and the programs have one version.
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.33.0-0"
keywords:
  - private information retrieval
  - oblivious key-value store
  - raft
  - coordination
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/images: |
    - name: silhouette
      image: silhouette:0.11.0
