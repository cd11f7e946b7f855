# Estimates core numbers with four workers, one for each partition that split.yaml has made.
#
# three-nodes.yaml and production.yaml of deploy/examples admit them, if the cluster and this Job are in the namespace `graphs`.
# Every pod can read all partitions. If the parties must not see each other's edges, each uses the files in party/ instead.
apiVersion: batch/v1
kind: Job
metadata:
  name: friends-1
spec:
  completionMode: Indexed
  completions: 4
  # All at once: each waits for what the others publish.
  parallelism: 4
  # A worker that starts again publishes the same values, for one charge. Two at a time could not use one ledger.
  backoffLimitPerIndex: 5
  podReplacementPolicy: Failed
  template:
    metadata:
      labels:
        # The cluster's network policy admits pods with this label.
        app: worker
        claim: friends-parts
    spec:
      restartPolicy: Never
      serviceAccountName: worker
      automountServiceAccountToken: false
      # Only one machine at a time can mount the claim.
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  claim: friends-parts
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        # Otherwise each mount would make confidential files readable by the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: worker
          image: silhouette:0.11.0
          command: [silhouette-graph]
          args:
            - cores
            - /parts/friends/$(JOB_COMPLETION_INDEX).txt
            - --run=graphs/friends-1
            - --worker=w$(JOB_COMPLETION_INDEX)
            - --workers=4
            - --epsilon=0.5
            - --packed
            - --deadline=30m
            - --output=/parts/friends/$(JOB_COMPLETION_INDEX).tsv
          env:
            - name: SILHOUETTECTL_ENDPOINTS
              value: demo.graphs.svc:7601
            - name: SILHOUETTECTL_CACERT
              value: /credentials/ca.crt
            - name: SILHOUETTECTL_TOKEN_FILE
              value: /credentials/token
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: parts
              mountPath: /parts
            - name: credentials
              mountPath: /credentials
      volumes:
        - name: parts
          persistentVolumeClaim:
            claimName: friends-parts
        - name: credentials
          projected:
            sources:
              - serviceAccountToken:
                  audience: silhouette.dev/graphs/demo
                  path: token
              - configMap:
                  name: demo-trust
