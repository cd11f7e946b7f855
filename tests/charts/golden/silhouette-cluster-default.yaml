---
# Source: silhouette-cluster/templates/silhouettecluster.yaml
# The API server checks the limits and rules of the custom resource definition; the chart does not repeat them.
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: "demo"
  namespace: "graphs"
  labels:
    app.kubernetes.io/name: silhouette
    app.kubernetes.io/instance: "demo"
    app.kubernetes.io/component: cluster
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: silhouette-cluster-0.11.0
spec:
  replicas: 3
  image:
    name: "silhouette:0.11.0"
    pullPolicy: IfNotPresent
  storage:
    size: "20Gi"
    onClusterDelete: Retain
  resources:
    memory: "2Gi"
  tls:
    mode: Disabled
  monitoring:
    logs:
      level: Info
    metrics:
      discovery: Annotations
  networkPolicy:
    mode: Managed
---
# Source: silhouette-cluster/templates/tests/round.yaml
# Runs a round as a client would: starts it, publishes, waits until it is Ready, looks a value up privately and checks it.
apiVersion: v1
kind: Pod
metadata:
  name: demo-test
  namespace: "graphs"
  labels:
    app.kubernetes.io/name: silhouette
    app.kubernetes.io/instance: "demo"
    app.kubernetes.io/component: cluster
    app.kubernetes.io/part-of: silhouette
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: silhouette-cluster-0.11.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    # The pairs to publish: a key, a tab and a value per line.
    silhouette.dev/pairs: "vertex-17\t3\nvertex-18\t2\n"
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  initContainers:
    - name: start
      image: "silhouette:0.11.0"
      imagePullPolicy: IfNotPresent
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
          value: "demo.graphs.svc:7601"
        - name: SILHOUETTECTL_TIMEOUT
          value: 2m
        # Unique to this pod, or a round of an earlier test could answer.
        - name: ROUND
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
      volumeMounts:
        - name: pairs
          mountPath: /pairs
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
      image: "silhouette:0.11.0"
      imagePullPolicy: IfNotPresent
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
          value: "demo.graphs.svc:7601"
        - name: SILHOUETTECTL_TIMEOUT
          value: 2m
        # Unique to this pod, or a round of an earlier test could answer.
        - name: ROUND
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
      volumeMounts:
        - name: pairs
          mountPath: /pairs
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
      image: "silhouette:0.11.0"
      imagePullPolicy: IfNotPresent
      command: [silhouettectl]
      args:
        - round
        - wait
        - helm-test/$(ROUND)
      env:
        - name: SILHOUETTECTL_ENDPOINTS
          value: "demo.graphs.svc:7601"
        - name: SILHOUETTECTL_TIMEOUT
          value: 2m
        # Unique to this pod, or a round of an earlier test could answer.
        - name: ROUND
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
      volumeMounts:
        - name: pairs
          mountPath: /pairs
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
      image: "silhouette:0.11.0"
      imagePullPolicy: IfNotPresent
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
          value: "demo.graphs.svc:7601"
        - name: SILHOUETTECTL_TIMEOUT
          value: 2m
        # Unique to this pod, or a round of an earlier test could answer.
        - name: ROUND
          valueFrom:
            fieldRef:
              fieldPath: metadata.uid
      volumeMounts:
        - name: pairs
          mountPath: /pairs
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
