# Sets every value, mostly to something other than its default. Tests render it.
replicas: 2
image:
  repository: registry.example:5000/silhouette
  tag: 0.11.0
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
  pullSecrets:
    - name: registry
fullnameOverride: keeper
commonLabels:
  cost-centre: "42"
commonAnnotations:
  example.org/owner: platform
crds:
  install: false
watch:
  scope: Listed
  namespaces: [team-a, team-b]
  selector: channel in (canary, trial)
certManager:
  enabled: true
tokenKeys:
  url: https://issuer.example/keys
  caConfigMap: issuer-authority
log:
  level: info,silhouette_operator::controller=debug
  format: compact
extraArgs:
  - --node-timeout=5s
extraEnv:
  - name: RUST_BACKTRACE
    value: "1"
rbac:
  create: true
serviceAccount:
  create: true
  name: keeper-account
  annotations:
    example.org/role: keeper
metrics:
  service:
    annotations:
      prometheus.io/scrape: "true"
  serviceMonitor:
    enabled: true
    labels:
      release: prometheus
    interval: 15s
  podMonitor:
    enabled: true
    labels:
      release: prometheus
    interval: 15s
  prometheusRule:
    enabled: true
    labels:
      release: prometheus
    manual: https://manual.example/silhouette/
  dashboard:
    enabled: true
    labels:
      grafana_dashboard: "yes"
    annotations:
      grafana_folder: Silhouette
networkPolicy:
  enabled: true
  metrics:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
podDisruptionBudget:
  maxUnavailable: 50%
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 128Mi
podAnnotations:
  example.org/reviewed: "yes"
podLabels:
  team: platform
podSecurityContext:
  fsGroup: 65532
securityContext:
  runAsUser: 65532
priorityClassName: system-cluster-critical
nodeSelector:
  kubernetes.io/os: linux
tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
    effect: NoSchedule
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - key: kubernetes.io/arch
              operator: In
              values: [amd64]
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule
