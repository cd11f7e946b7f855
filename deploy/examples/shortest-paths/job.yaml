# Four workers of shortest_paths.py, for the cluster demo in the namespace graphs. They need the rules of access.yaml, and the
# ConfigMap that docs/guides/own-computation.md creates.
#
# Without TLS, leave out the volume credentials and the variables that use it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: shortest-paths
spec:
  # Each worker saves its latest step here. An emptyDir would be lost with its pod, and the run with it.
  # Add storageClassName if Kubernetes has no default class.
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: shortest-paths
spec:
  # Each step waits for all workers, so all must run at once. Keep both numbers equal to --workers.
  completions: 4
  parallelism: 4
  completionMode: Indexed
  # Two pods with the same index would compete, so a new one starts only when the old one has ended.
  podReplacementPolicy: Failed
  # Restarts and deleted pods of all workers count towards this limit. It leaves time for new access rules to arrive.
  backoffLimit: 40
  template:
    metadata:
      labels:
        # The network policy of production.yaml admits pods with this label.
        app: worker
    spec:
      restartPolicy: OnFailure
      # The worker needs no time to stop, since it saves each step before it publishes it.
      terminationGracePeriodSeconds: 1
      serviceAccountName: shortest-paths
      automountServiceAccountToken: false
      securityContext:
        # The image's user, which must be able to write to the volume.
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
      # A volume that is ReadWriteOnce serves one machine. With ReadWriteMany, leave this out to spread the workers. Kubernetes
      # usually ignores fsGroup for such a volume, so make it writable yourself. Mount NFS with locks, and not with nolock.
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  batch.kubernetes.io/job-name: shortest-paths
      containers:
        - name: worker
          image: shortest-paths:1
          args:
            - /graph/edges.txt
            - --run=paths/$(JOB_UID)
            - --worker=$(JOB_COMPLETION_INDEX)
            - --workers=4
            - --vertices=5000
            - --folder=/steps
            - --resume
          env:
            # A restarted pod continues its Job's run, and a new Job begins a new run, even if it has the same name.
            - name: JOB_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['batch.kubernetes.io/controller-uid']
            - name: SILHOUETTECTL_ENDPOINTS
              value: demo.graphs.svc:7601
            - name: SILHOUETTECTL_CACERT
              value: /credentials/ca.crt
            - name: SILHOUETTECTL_TOKEN_FILE
              value: /credentials/token
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext:
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - {name: graph, mountPath: /graph}
            - {name: steps, mountPath: /steps}
            - {name: credentials, mountPath: /credentials}
      volumes:
        - name: graph
          configMap:
            name: shortest-paths
        - name: steps
          persistentVolumeClaim:
            claimName: shortest-paths
        - name: credentials
          projected:
            sources:
              - serviceAccountToken:
                  audience: silhouette.dev/graphs/demo
                  path: token
              - configMap:
                  name: demo-trust
