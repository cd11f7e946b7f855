---
# Source: silhouette-cluster/templates/serviceaccount.yaml
# The pod of `helm test` authenticates as this account, which has no permissions in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: graphs-test
  namespace: "graphs"
  labels:
    cost-centre: "4711"
    app.kubernetes.io/name: silhouette
    app.kubernetes.io/instance: "demo"
    app.kubernetes.io/component: cluster
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: silhouette-cluster-0.11.0
  annotations:
    example.org/owner: graphs
automountServiceAccountToken: false
---
# Source: silhouette-cluster/templates/podmonitor.yaml
# It gives the metrics the labels that the alerts and the dashboard of the operator's chart expect.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: graphs-mirrors
  namespace: "graphs"
  labels:
    cost-centre: "4711"
    prometheus: main
    app.kubernetes.io/name: silhouette
    app.kubernetes.io/instance: "demo"
    app.kubernetes.io/component: cluster
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: silhouette-cluster-0.11.0
  annotations:
    example.org/owner: graphs
spec:
  selector:
    matchLabels:
      silhouette.dev/mirror-of: "graphs"
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: 15s
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_silhouette_dev_mirror_of]
          targetLabel: mirror_of
---
# Source: silhouette-cluster/templates/podmonitor.yaml
# It gives the metrics the labels that the alerts and the dashboard of the operator's chart expect.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: graphs-nodes
  namespace: "graphs"
  labels:
    cost-centre: "4711"
    prometheus: main
    app.kubernetes.io/name: silhouette
    app.kubernetes.io/instance: "demo"
    app.kubernetes.io/component: cluster
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: silhouette-cluster-0.11.0
  annotations:
    example.org/owner: graphs
spec:
  selector:
    matchLabels:
      silhouette.dev/cluster: "graphs"
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: 15s
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_silhouette_dev_cluster]
          targetLabel: silhouette_cluster
---
# Source: silhouette-cluster/templates/silhouettecluster.yaml
# The API server checks the limits and rules of the custom resource definition; the chart does not repeat them.
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: "graphs"
  namespace: "graphs"
  labels:
    cost-centre: "4711"
    team: graphs
    app.kubernetes.io/name: silhouette
    app.kubernetes.io/instance: "demo"
    app.kubernetes.io/component: cluster
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: silhouette-cluster-0.11.0
  annotations:
    example.org/owner: graphs
    silhouette.dev/replace-member: "3"
spec:
  replicas: 5
  hibernated: true
  image:
    name: "registry.example:5000/silhouette:0.11.0@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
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
    # The pod of `helm test`.
    - serviceAccount:
        name: graphs-test
      role: Worker
      worker: helm
      rounds: [helm-test/*]
    - openRounds: 2
      role: Worker
      rounds:
      - levels-*
      serviceAccount:
        name: worker
        namespace: jobs
      storage: 1Gi
      worker: w{completion}
    - memory: 1Gi
      role: Publisher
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
      publicDownloads: true
      publicKey: 9cc2f2cb957e4ba89771d82e6b18d640533ec293c7a0d8139fa08c505fe6ae66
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
    - allow:
      - https://forms.example/our-survey
      allowlists:
      - column: site
        secretName: intranet-headers
        url: https://intranet.example/partners.csv
      keys: Url
      name: phishing
      schedule: '@hourly'
      sources:
      - url: https://feeds.example/urls.txt
      - column: url
        secretName: reports-url
    - name: prices
      schedule: '@daily'
      url: https://feeds.example/prices.tsv
  mirrors:
    contactTimeoutSeconds: 600
    names:
    - lists.example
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
        minDomains: 3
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
---
# Source: silhouette-cluster/templates/tests/round.yaml
# Runs a round as a client would: starts it, publishes, waits until it is Ready, looks a value up privately and checks it.
apiVersion: v1
kind: Pod
metadata:
  name: graphs-test
  namespace: "graphs"
  labels:
    app: worker
    cost-centre: "4711"
    app.kubernetes.io/name: silhouette
    app.kubernetes.io/instance: "demo"
    app.kubernetes.io/component: cluster
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: silhouette-cluster-0.11.0
  annotations:
    example.org/owner: graphs
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    # The pairs to publish: a key, a tab and a value per line.
    silhouette.dev/pairs: "vertex-17\t3\nvertex-18\t2\n"
spec:
  restartPolicy: Never
  serviceAccountName: graphs-test
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  imagePullSecrets:
    - name: registry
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
  initContainers:
    - name: start
      image: "registry.example:5000/silhouette:0.11.0@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
      imagePullPolicy: Always
      command: [silhouettectl]
      args:
        - round
        - start
        - helm-test/$(ROUND)
        - --workers
        - "1"
        - --downloads
        - forbidden
        - --retention
        - 10m
      env:
        - name: SILHOUETTECTL_ENDPOINTS
          value: "graphs.graphs.svc:7601"
        - name: SILHOUETTECTL_TIMEOUT
          value: 2m
        # Unique to this pod, or a round of an earlier test could answer.
        - name: ROUND
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
        - name: SILHOUETTECTL_CACERT
          value: /credentials/ca.crt
        - name: SILHOUETTECTL_TOKEN_FILE
          value: /credentials/token
      volumeMounts:
        - name: pairs
          mountPath: /pairs
          readOnly: true
        - name: credentials
          mountPath: /credentials
          readOnly: true
      resources:
        requests:
          cpu: 10m
          memory: 256Mi
        limits:
          memory: 256Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
    - name: publish
      image: "registry.example:5000/silhouette:0.11.0@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
      imagePullPolicy: Always
      command: [silhouettectl]
      args:
        - round
        - publish
        - helm-test/$(ROUND)
        - --worker
        - helm
        - --from
        - /pairs/pairs.tsv
      env:
        - name: SILHOUETTECTL_ENDPOINTS
          value: "graphs.graphs.svc:7601"
        - name: SILHOUETTECTL_TIMEOUT
          value: 2m
        # Unique to this pod, or a round of an earlier test could answer.
        - name: ROUND
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
        - name: SILHOUETTECTL_CACERT
          value: /credentials/ca.crt
        - name: SILHOUETTECTL_TOKEN_FILE
          value: /credentials/token
      volumeMounts:
        - name: pairs
          mountPath: /pairs
          readOnly: true
        - name: credentials
          mountPath: /credentials
          readOnly: true
      resources:
        requests:
          cpu: 10m
          memory: 256Mi
        limits:
          memory: 256Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
    - name: wait
      image: "registry.example:5000/silhouette:0.11.0@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
      imagePullPolicy: Always
      command: [silhouettectl]
      args:
        - round
        - wait
        - helm-test/$(ROUND)
      env:
        - name: SILHOUETTECTL_ENDPOINTS
          value: "graphs.graphs.svc:7601"
        - name: SILHOUETTECTL_TIMEOUT
          value: 2m
        # Unique to this pod, or a round of an earlier test could answer.
        - name: ROUND
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
        - name: SILHOUETTECTL_CACERT
          value: /credentials/ca.crt
        - name: SILHOUETTECTL_TOKEN_FILE
          value: /credentials/token
      volumeMounts:
        - name: pairs
          mountPath: /pairs
          readOnly: true
        - name: credentials
          mountPath: /credentials
          readOnly: true
      resources:
        requests:
          cpu: 10m
          memory: 256Mi
        limits:
          memory: 256Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
  containers:
    - name: look-up
      image: "registry.example:5000/silhouette:0.11.0@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
      imagePullPolicy: Always
      command: [silhouettectl]
      args:
        - round
        - get
        - helm-test/$(ROUND)
        - vertex-17
        - --mode
        - pir
        - --expect
        - "3"
      env:
        - name: SILHOUETTECTL_ENDPOINTS
          value: "graphs.graphs.svc:7601"
        - name: SILHOUETTECTL_TIMEOUT
          value: 2m
        # Unique to this pod, or a round of an earlier test could answer.
        - name: ROUND
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
        - name: SILHOUETTECTL_CACERT
          value: /credentials/ca.crt
        - name: SILHOUETTECTL_TOKEN_FILE
          value: /credentials/token
      volumeMounts:
        - name: pairs
          mountPath: /pairs
          readOnly: true
        - name: credentials
          mountPath: /credentials
          readOnly: true
      resources:
        requests:
          cpu: 10m
          memory: 256Mi
        limits:
          memory: 256Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
  volumes:
    - name: pairs
      downwardAPI:
        items:
          - path: pairs.tsv
            fieldRef:
              fieldPath: metadata.annotations['silhouette.dev/pairs']
    - name: credentials
      projected:
        sources:
          - serviceAccountToken:
              audience: silhouette.dev/graphs/graphs
              path: token
          - configMap:
              name: graphs-trust
