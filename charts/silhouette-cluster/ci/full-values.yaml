# Sets every value, mostly to something other than its default. Tests render it.
fullnameOverride: graphs
labels:
  team: graphs
annotations:
  silhouette.dev/replace-member: "3"
inheritedMetadata:
  labels:
    cost-centre: "4711"
  annotations:
    example.org/owner: graphs
replicas: 5
hibernated: true
tls:
  mode: CertManager
  issuerRef:
    name: internal
    kind: ClusterIssuer
    group: cert-manager.io
  clients:
    secretName: graphs-corp
  trustMetadata:
    labels: {replicate: "yes"}
    annotations: {example.org/copy-to: jobs}
  plaintext: Accepted
  names: [silhouette.example, 192.0.2.7]
  clientGraceSeconds: 86400
  revoked:
    - abcdef0123456789
    - 0c9f7d52-3b1e-4c57-9a55-0a4a3f1d7f10
    - jobs/worker@2026-01-31T12:00:00Z
  certificateTemplate:
    subject:
      organizations: [Example]
      organizationalUnits: [Research]
      countries: [DE]
      provinces: [Berlin]
      localities: [Berlin]
      streetAddresses: [Example Street 1]
      postalCodes: ["10115"]
      serialNumber: "7"
    commonName: silhouette.example
    privateKey: {algorithm: RSA, size: 3072, encoding: PKCS8}
    duration: 24h
    renewBefore: 8h
    omittedNames: [Loopback, Short]
    secretTemplate:
      labels: {team: graphs}
      annotations: {example.org/backup: "no"}
access:
  - serviceAccount:
      name: worker
      namespace: jobs
    role: Worker
    worker: w{completion}
    rounds: [levels-*]
    storage: 1Gi
    openRounds: 2
  - serviceAccount:
      name: publisher
    role: Publisher
    series: [blocklist]
    memory: 1Gi
lists:
  - name: threats
    url: https://feeds.example/threats.csv?format=full&days=30
    schedule: "*/30 * * * *"
    public: true
    publicDownloads: true
    keys: Domain
    column: url,threat
    minKeys: 10000000
    staleAfterSeconds: 10800
    signingKeySecretName: threats-key
    publicKey: 9cc2f2cb957e4ba89771d82e6b18d640533ec293c7a0d8139fa08c505fe6ae66
    secretName: threats-headers
    args: [--valid-for=2d]
    suspend: true
    resources:
      memory: 1Gi
      cpu:
        request: 0.5
        limit: 2
    podTemplate:
      spec:
        priorityClassName: batch
  - name: phishing
    schedule: "@hourly"
    keys: Url
    sources:
      - url: https://feeds.example/urls.txt
      - secretName: reports-url
        column: url
    allowlists:
      - url: https://intranet.example/partners.csv
        column: site
        secretName: intranet-headers
    allow: ["https://forms.example/our-survey"]
  - name: prices
    url: https://feeds.example/prices.tsv
    schedule: "@daily"
mirrors:
  replicas: 2
  series: [sanctions]
  publicSeries: [blocklist]
  rounds: [levels-*]
  origins: ["https://app.example"]
  names: [lists.example]
  secretName: graphs-lists
  contactTimeoutSeconds: 600
  resources:
    memory: 4Gi
    cpu:
      request: "2"
      limit: "4"
  podTemplate:
    spec:
      priorityClassName: important
podMonitor:
  enabled: true
  interval: 15s
  labels:
    prometheus: main
image:
  repository: registry.example:5000/silhouette
  tag: 0.11.0
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
  pullSecrets:
    - name: registry
storage:
  size: 100Gi
  storageClassName: fast
  onClusterDelete: Delete
resources:
  memory: 8Gi
  cpu:
    request: 500m
    limit: 4
okvs:
  threads: 2
  rehashIntervalSeconds: 7200
pir:
  threads: 3
  batchQueries: 16
  waitingQueries: 128
rounds:
  maxBytes: 6Gi
  limits:
    maxPairs: 100000
    maxValueBytes: 64
    maxKeyBytes: 128
    # Large numbers, which Helm would write with an exponent if it took them for floats.
    maxBytesPerRound: 1099511627776
    maxWorkers: 32
    maxRounds: 16
    maxOpenRounds: 4
    encodingThreads: 2
    retentionSeconds: 315360000
monitoring:
  logs:
    level: Debug
  metrics:
    discovery: None
  traces:
    endpoint: http://collector.monitoring.svc:4317
network:
  ipFamilyPolicy: PreferDualStack
  advertisedAddress: "{pod}.silhouette.example:7601"
networkPolicy:
  mode: Managed
  operatorNamespace: silhouette-system
  clients:
    - podSelector:
        matchLabels:
          app: worker
        matchExpressions:
          - key: role
            operator: NotIn
            values: [trial]
    - namespaceSelector:
        matchLabels:
          tier: research
        matchExpressions:
          - key: team
            operator: In
            values: [graphs, statistics]
  metrics:
    # An empty selector selects all pods, so the chart must keep it.
    - podSelector: {}
      namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
    - podSelector:
        matchLabels:
          app: prometheus
        matchExpressions:
          - key: role
            operator: NotIn
            values: [trial]
      namespaceSelector:
        matchExpressions:
          - key: team
            operator: In
            values: [operations]
scheduling:
  priorityClassName: important
  nodeSelector:
    disk: ssd
  tolerations:
    - key: dedicated
      operator: Equal
      value: silhouette
      effect: NoSchedule
    - key: node.kubernetes.io/unreachable
      operator: Exists
      effect: NoExecute
      tolerationSeconds: 300
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution: []
  topology:
    - key: topology.kubernetes.io/zone
      whenUnsatisfiable: DoNotSchedule
      minDomains: 3
security:
  user: Platform
podTemplate:
  metadata:
    annotations:
      example.org/backup: "no"
  spec:
    securityContext:
      # `null` removes what the operator sets.
      fsGroupChangePolicy: null
    containers:
      - name: silhouette-server
        env:
          - name: SILHOUETTE__SHUTDOWN__DRAIN_DELAY
            value: 10s
      - name: shipper
        image: registry.example/shipper:1
        volumeMounts:
          - name: scratch
            mountPath: /scratch
    volumes:
      - name: scratch
        emptyDir: {}
test:
  podLabels:
    app: worker
