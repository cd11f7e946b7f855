# The specs of release 0.5's public-list.yaml, and of its chart with all values set. `cpu: {}` is a default of that release.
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
  lists:
    - name: blocklist
      url: https://feeds.example/hosts.txt
      schedule: "@hourly"
      keys: Domain
      public: true
      signingKeySecretName: blocklist-key
      minKeys: 1000
      staleAfterSeconds: 10800
      resources:
        memory: 1Gi
        cpu: {}
  mirrors:
    replicas: 2
    origins: ["*"]
    resources:
      memory: 1Gi
      cpu: {}
---
spec:
  replicas: 5
  hibernated: true
  image:
    name: "registry.example:5000/silhouette:0.5.0@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
    pullPolicy: Always
    pullSecrets:
      - name: registry
  storage:
    size: "100Gi"
    storageClassName: "fast"
    onClusterDelete: Delete
  resources:
    memory: "8Gi"
    cpu:
      limit: "4"
      request: "500m"
  okvs:
    rehashIntervalSeconds: 7200
    threads: 2
  pir:
    batchQueries: 16
    threads: 3
    waitingQueries: 128
  rounds:
    maxBytes: "6Gi"
    limits:
      encodingThreads: 2
      maxBytesPerRound: 1099511627776
      maxKeyBytes: 128
      maxOpenRounds: 4
      maxPairs: 100000
      maxRounds: 16
      maxValueBytes: 64
      maxWorkers: 32
      retentionSeconds: 315360000
  tls:
    certificateTemplate:
      commonName: silhouette.example
      duration: 24h
      omittedNames:
      - Loopback
      - Short
      privateKey:
        algorithm: RSA
        encoding: PKCS8
        size: 3072
      renewBefore: 8h
      secretTemplate:
        annotations:
          example.org/backup: "no"
        labels:
          team: graphs
      subject:
        countries:
        - DE
        localities:
        - Berlin
        organizationalUnits:
        - Research
        organizations:
        - Example
        postalCodes:
        - "10115"
        provinces:
        - Berlin
        serialNumber: "7"
        streetAddresses:
        - Example Street 1
    clientGraceSeconds: 86400
    clients:
      secretName: graphs-corp
    issuerRef:
      group: cert-manager.io
      kind: ClusterIssuer
      name: internal
    mode: CertManager
    names:
    - silhouette.example
    - 192.0.2.7
    plaintext: Accepted
    revoked:
    - abcdef0123456789
    - 0c9f7d52-3b1e-4c57-9a55-0a4a3f1d7f10
    - jobs/worker@2026-01-31T12:00:00Z
    trustMetadata:
      annotations:
        example.org/copy-to: jobs
      labels:
        replicate: "yes"
  access:
    - serviceAccount:
        name: graphs-test
      role: Worker
      worker: helm
      rounds: [helm-test/*]
    - memory: 1Gi
      openRounds: 2
      role: Worker
      rounds:
      - levels-*
      serviceAccount:
        name: worker
        namespace: jobs
      worker: w{completion}
    - role: Publisher
      series:
      - blocklist
      serviceAccount:
        name: publisher
  lists:
    - args:
      - --valid-for=2d
      column: url,threat
      keys: Domain
      minKeys: 10000000
      name: threats
      podTemplate:
        spec:
          priorityClassName: batch
      public: true
      resources:
        cpu:
          limit: "2"
          request: "0.5"
        memory: 1Gi
      schedule: '*/30 * * * *'
      secretName: threats-headers
      signingKeySecretName: threats-key
      staleAfterSeconds: 10800
      suspend: true
      url: https://feeds.example/threats.csv?format=full&days=30
    - name: prices
      schedule: '@daily'
      url: https://feeds.example/prices.tsv
  mirrors:
    contactTimeoutSeconds: 600
    origins:
    - https://app.example
    podTemplate:
      spec:
        priorityClassName: important
    publicSeries:
    - blocklist
    replicas: 2
    resources:
      cpu:
        limit: "4"
        request: "2"
      memory: 4Gi
    rounds:
    - levels-*
    secretName: graphs-lists
    series:
    - sanctions
  monitoring:
    logs:
      level: Debug
    metrics:
      discovery: None
    traces:
      endpoint: "http://collector.monitoring.svc:4317"
  network:
    advertisedAddress: '{pod}.silhouette.example:7601'
    ipFamilyPolicy: PreferDualStack
  networkPolicy:
    mode: Managed
    operatorNamespace: "silhouette-system"
    clients:
      - podSelector:
          matchExpressions:
          - key: role
            operator: NotIn
            values:
            - trial
          matchLabels:
            app: worker
      - namespaceSelector:
          matchExpressions:
          - key: team
            operator: In
            values:
            - graphs
            - statistics
          matchLabels:
            tier: research
    metrics:
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: monitoring
        podSelector: {}
      - namespaceSelector:
          matchExpressions:
          - key: team
            operator: In
            values:
            - operations
        podSelector:
          matchExpressions:
          - key: role
            operator: NotIn
            values:
            - trial
          matchLabels:
            app: prometheus
  scheduling:
    priorityClassName: "important"
    nodeSelector:
      disk: ssd
    tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: silhouette
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 300
    affinity:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution: []
    topology:
      - key: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
  security:
    user: Platform
  inheritedMetadata:
    annotations:
      example.org/owner: graphs
    labels:
      cost-centre: "4711"
  podTemplate:
    metadata:
      annotations:
        example.org/backup: "no"
    spec:
      containers:
      - env:
        - name: SILHOUETTE__SHUTDOWN__DRAIN_DELAY
          value: 10s
        name: silhouette-server
      - image: registry.example/shipper:1
        name: shipper
        volumeMounts:
        - mountPath: /scratch
          name: scratch
      securityContext:
        fsGroupChangePolicy: null
      volumes:
      - emptyDir: {}
        name: scratch
