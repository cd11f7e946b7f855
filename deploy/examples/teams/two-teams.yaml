# Two teams, each with a namespace, a quota and a cluster of its own. One operator manages both.
#
# An administrator applies the namespaces, quotas and bindings. From then on, each team may edit its own cluster, within its quota.
apiVersion: v1
kind: Namespace
metadata:
  name: team-a
---
apiVersion: v1
kind: ResourceQuota
metadata:
  name: team
  namespace: team-a
spec:
  # For the nodes and the team's workers, with room to grow.
  hard: {requests.memory: 16Gi, requests.storage: 100Gi}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: team
  namespace: team-a
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects:
  - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: team-a}
---
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
  namespace: team-a
spec:
  image: {name: "silhouette:0.11.0"}
  storage: {size: 10Gi}
  resources: {memory: 1Gi}
  tls: {mode: Managed}
  access:
    - serviceAccount: {name: worker}
      role: Worker
      worker: w{any}
---
apiVersion: v1
kind: Namespace
metadata:
  name: team-b
---
apiVersion: v1
kind: ResourceQuota
metadata:
  name: team
  namespace: team-b
spec:
  # For the nodes and the team's workers, with room to grow.
  hard: {requests.memory: 16Gi, requests.storage: 100Gi}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: team
  namespace: team-b
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects:
  - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: team-b}
---
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
  namespace: team-b
spec:
  image: {name: "silhouette:0.11.0"}
  storage: {size: 10Gi}
  resources: {memory: 1Gi}
  tls: {mode: Managed}
  access:
    - serviceAccount: {name: worker}
      role: Worker
      worker: w{any}
