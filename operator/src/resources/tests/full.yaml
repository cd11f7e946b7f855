apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
  namespace: graphs
  uid: 5b1f1a34-6a0e-4d1c-9a55-0a4a3f1d7f10
spec:
  replicas: 5
  image:
    name: registry.example:5000/silhouette-server:0.9.0@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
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
      limit: "4"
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
      maxBytesPerRound: 134217728
      maxWorkers: 32
      maxRounds: 16
      maxOpenRounds: 4
      encodingThreads: 2
      retentionSeconds: 3600
  tls:
    mode: Disabled
  monitoring:
    metrics:
      discovery: None
    logs:
      level: Debug
    traces:
      endpoint: http://collector.monitoring.svc:4317
  networkPolicy:
    mode: Managed
    clients:
      - podSelector:
          matchLabels:
            app: worker
      - namespaceSelector:
          matchExpressions:
            - key: team
              operator: In
              values: [graphs, statistics]
            - key: quarantined
              operator: DoesNotExist
    metrics:
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: monitoring
        podSelector: {}
  scheduling:
    nodeSelector:
      disk: ssd
    tolerations:
      - key: dedicated
        value: silhouette
        effect: NoSchedule
      - key: node.kubernetes.io/unreachable
        operator: Exists
        effect: NoExecute
        tolerationSeconds: 300
    affinity:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution: []
    priorityClassName: important
    topology:
      - key: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
      - key: kubernetes.io/hostname
  podTemplate:
    metadata:
      annotations:
        example.org/backup: "no"
      labels:
        team: graphs
    spec:
      securityContext:
        runAsUser: null
        runAsGroup: null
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
      terminationGracePeriodSeconds: 90
