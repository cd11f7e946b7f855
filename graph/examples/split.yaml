# Splits a graph for four workers. The ConfigMap `friends` has its edges in friends.txt, and its public vertices in people.txt.
# README.md in this folder has the commands.
#
# Partitions and ledgers outlive the Jobs: losing a ledger means forgetting what was published.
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
  name: friends-split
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
        - name: split
          image: silhouette:0.11.0
          command: [silhouette-graph, split]
          args: [/graph/friends.txt, --vertices=/graph/people.txt, --workers=4, --to=/parts/friends, --budget=1]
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
          configMap:
            name: friends
        - name: parts
          persistentVolumeClaim:
            claimName: friends-parts
