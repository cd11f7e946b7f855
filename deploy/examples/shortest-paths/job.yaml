# Four workers of shortest_paths.py, for the cluster demo in the namespace graphs. They need the rules of access.yaml, and the
# ConfigMap and the Secret that docs/guides/own-computation.md creates.
#
# Without TLS, leave out the volume credentials and the variables that use it.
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
      # The worker has nothing to save, since it continues from what it has published.
      terminationGracePeriodSeconds: 1
      serviceAccountName: shortest-paths
      automountServiceAccountToken: false
      containers:
        - name: worker
          image: shortest-paths:1
          args:
            - /graph/edges.txt
            - --run=paths/$(JOB_UID)
            - --worker=$(JOB_COMPLETION_INDEX)
            - --workers=4
            - --vertices=5000
            - --secret-file=/secret/secret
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
            - {name: secret, mountPath: /secret}
            - {name: credentials, mountPath: /credentials}
      volumes:
        - name: graph
          configMap:
            name: shortest-paths
        - name: secret
          secret:
            secretName: shortest-paths
        - name: credentials
          projected:
            sources:
              - serviceAccountToken:
                  audience: silhouette.dev/graphs/demo
                  path: token
              - configMap:
                  name: demo-trust
