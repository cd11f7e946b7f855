# Makes the partition and the ledger of the party north, in that party's own namespace. The Secret `friends` has its edges in
# north.csv, and the public list of all vertices in people.csv. docs/guides/graph-analysis.md has the commands.
#
# The partition and the ledger outlive the Jobs: losing the ledger means forgetting what was published.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: friends-parts
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: friends-part
spec:
  # Partitions are never overwritten, so another attempt would fail as well.
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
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
        - name: part
          image: silhouette:0.11.0
          command: [silhouette-graph, part]
          args: [/graph/north.csv, --vertices=/graph/people.csv, --worker=north, --to=/parts/north.txt, --budget=2]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: graph
              mountPath: /graph
            - name: parts
              mountPath: /parts
      volumes:
        - name: graph
          secret:
            secretName: friends
        - name: parts
          persistentVolumeClaim:
            claimName: friends-parts
