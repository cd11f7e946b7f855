# Runs the worker of the party north, on the partition that part.yaml has made. It waits for the party south, which runs its own
# worker elsewhere. The cluster is `demo` in the namespace `graphs`. docs/guides/graph-analysis.md has the commands.
apiVersion: batch/v1
kind: Job
metadata:
  name: contacts-1
spec:
  # A worker that starts again publishes the same values, for one charge. Two at a time could not use one ledger.
  backoffLimit: 5
  podReplacementPolicy: Failed
  template:
    metadata:
      labels:
        # The pod of ../results.yaml goes to the same machine as pods with this label.
        claim: friends-parts
    spec:
      restartPolicy: Never
      serviceAccountName: worker
      automountServiceAccountToken: false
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
            - /parts/north.txt
            - --run=graphs/contacts-1
            - --worker=north
            - --workers=north,south
            - --epsilon=1
            - --packed
            - --output=/parts/north-cores.csv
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
