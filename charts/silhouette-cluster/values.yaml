# -- Name of the SilhouetteCluster, at most 40 characters. Its pods, Services and volume claims are named after it.
# @default -- the release's name
fullnameOverride: ""

# -- Additional labels of the SilhouetteCluster.
labels: {}

# -- Annotations of the SilhouetteCluster, such as `silhouette.dev/replace-member`.
annotations: {}

# -- `labels` and `annotations` for all release and cluster objects, including volume claims and pods, such as
# `{labels: {team: graphs}}`. A change restarts no pod.
inheritedMetadata: {}

# -- Number of voters: 1, 3 or 5. A cluster of 3 tolerates one failure, a cluster of 5 two; use 1 for evaluation only.
replicas: 3

# -- Whether to stop all pods and keep the data.
hibernated: false

# -- **Required**. Set `mode: Managed` for encryption and access control. With `Disabled`, anyone who can reach the pods
# can read pairs and administer the cluster.
tls: {}

# -- Roles for the service accounts of pods, such as
# `[{serviceAccount: {name: worker}, role: Worker, worker: "w{completion}"}]`. It needs TLS.
access: []

# -- Lists to download and publish on a schedule, such as
# `[{name: blocklist, url: "https://feeds.example/hosts.txt", schedule: "@hourly", keys: Domain, public: true}]`.
lists: []

# -- Mirrors, which serve copies of lists from memory, such as
# `{origins: ["*"], replicas: 2}`. They serve all `lists`.
# @default -- none, unless one of `lists` is public
mirrors: {}

mirrorAutoscaler:
  # -- Whether to create a HorizontalPodAutoscaler for the mirrors, except during hibernation. It needs a metrics server, and no
  # `mirrors.replicas`.
  enabled: false
  # -- Minimum number of mirrors.
  minReplicas: 2
  # -- Maximum number of mirrors.
  maxReplicas: 10
  # -- Target CPU usage, in percent of `mirrors.resources.cpu.request`.
  cpuPercent: 70

mirrorIngress:
  # -- Host name of an Ingress that routes browsers to the mirrors. It needs TLS, a public list and `mirrors.origins`.
  # @default -- no Ingress
  hostname: ""
  # -- `IngressClass` of the Ingress.
  # @default -- the Kubernetes cluster's default
  className: ""
  # -- Secret with the certificate that browsers see.
  # @default -- no `tls` section
  secretName: ""
  # -- Annotations of the Ingress. Use them to limit each visitor's rate, and to accept requests of 2 MiB.
  annotations: {}

mirrorHttpRoute:
  # -- Gateways that route browsers to the mirrors, such as `[{name: public, namespace: gateways}]`. It has the same
  # requirements as `mirrorIngress`.
  parentRefs: []
  # -- Host names of the route.
  hostnames: []

mirrorTlsRoute:
  # -- Gateways that route gRPC to the mirrors by TLS passthrough. It needs TLS and Gateway API 1.5.
  parentRefs: []
  # -- Host name of the mirrors at these gateways. It is added to `mirrors.names`, unless `mirrors.secretName` is set.
  hostname: ""

image:
  # -- Repository of the image. A released chart names the release's image.
  repository: silhouette
  # -- Tag of the image. A change replaces the pods one by one.
  # @default -- the chart's `appVersion`
  tag: ""
  # -- Digest of the image, such as `sha256:0123..`, in addition to the tag.
  digest: ""
  # -- Pull policy of the image.
  pullPolicy: IfNotPresent
  # -- Image pull secrets, such as `[{name: registry}]`.
  pullSecrets: []

storage:
  # -- Size of each node's volume, at least 1Gi. It can be increased if the `StorageClass` allows expansion.
  size: 20Gi
  # -- Name of the volumes' `StorageClass`. Changing it moves the members to new volumes one at a time.
  # @default -- the Kubernetes cluster's default
  storageClassName: ""
  # -- Whether to keep the volume claims and the CA when the SilhouetteCluster is deleted: `Retain` or `Delete`.
  onClusterDelete: Retain

resources:
  # -- Memory of each node, both request and limit.
  memory: 2Gi
  # -- CPU of each node: `request` and `limit`, such as `{request: 2}`.
  cpu: {}

# -- How rounds are encoded: `threads`, `rehashIntervalSeconds`.
okvs: {}

# -- How private queries are answered: `threads`, `batchQueries`, `waitingQueries`.
pir: {}

rounds:
  # -- Memory that each node may use to encode and cache rounds, at most 80 % of `resources.memory`.
  # @default -- 70 %
  maxBytes: ""
  # -- Limits that apply to the whole cluster, such as `{maxPairs: 100000}`. All but `encodingThreads` can be changed later.
  limits: {}

monitoring:
  logs:
    # -- Minimum severity of log lines: `Error`, `Warn`, `Info` or `Debug`.
    level: Info
  metrics:
    # -- How Prometheus discovers the nodes: by `Annotations` of the headless Service, or `None` to set it up yourself.
    discovery: Annotations
  traces:
    # -- OTLP gRPC endpoint for traces, such as `http://collector.monitoring.svc:4317`.
    # @default -- no traces
    endpoint: ""

podMonitor:
  # -- Whether to create PodMonitors in the cluster's namespace, for a Prometheus that ignores those of the operator's chart,
  # as on OpenShift.
  enabled: false
  # -- Scrape interval.
  interval: 30s
  # -- Labels by which Prometheus selects the monitors.
  labels: {}

# -- Addresses: `ipFamilyPolicy` for dual stack, and `advertisedAddress`, such as `"{pod}.silhouette.example:7601"`.
network: {}

loadBalancer:
  # -- Whether to create the Service `NAME-external` of type LoadBalancer, and with `network.advertisedAddress` one for each
  # pod. It needs TLS.
  enabled: false
  # -- Annotations of these Services. `{pod}` stands for the name of the pod, or else of the cluster.
  annotations: {}
  # -- Networks that may connect, such as `[192.0.2.0/24]`. An empty list admits all.
  sourceRanges: []
  # -- `loadBalancerClass` of these Services.
  class: ""
  # -- Their `externalTrafficPolicy`. With `Local`, the audit log shows the clients' addresses.
  # @default -- `Cluster`
  externalTrafficPolicy: ""

tlsRoute:
  # -- Gateways for TLS passthrough to nodes, such as `[{name: public}]`. With `network.advertisedAddress`, each pod
  # gets a route too. Needs TLS and Gateway API 1.5.
  parentRefs: []
  # -- Host name of the cluster at these gateways.
  hostname: ""

grpcRoute:
  # -- Gateways that terminate TLS, and so see published pairs; prefer `tlsRoute`. It needs TLS and Gateway API 1.4.
  parentRefs: []
  # -- Host names of the route.
  hostnames: []

networkPolicy:
  # -- Whether the operator manages a NetworkPolicy: `Managed` or `Disabled`.
  mode: Managed
  # -- Pods that may use rounds, by `podSelector`, `namespaceSelector` or both. An empty list admits every pod.
  clients: []
  # -- Pods that may read metrics. An empty list admits every pod.
  metrics: []
  # -- Namespace from which the operator may connect.
  # @default -- the operator's own
  operatorNamespace: ""

scheduling:
  # -- `PriorityClass` of the pods.
  priorityClassName: ""
  # -- Node selector of the pods.
  nodeSelector: {}
  # -- Tolerations of the pods.
  tolerations: []
  # -- Affinity of the pods.
  affinity: {}
  # -- Topology keys over which the pods are spread, such as `[{key: topology.kubernetes.io/zone}]`, besides Kubernetes nodes. An entry may also have `whenUnsatisfiable` and, for a new cluster, `minDomains`.
  # @default -- Kubernetes nodes
  topology: []

security:
  # -- Who chooses the user and the groups of the pods: `Fixed` for 65532, or `Platform` on OpenShift and others that assign them.
  user: Fixed

# -- Partial `PodTemplateSpec`, merged over the operator's pod template, for settings that the other sections do not cover.
# `null` removes a value that the operator sets.
podTemplate: {}

test:
  # -- Labels of the `helm test` pod, so that `networkPolicy.clients` can select it.
  podLabels: {}
