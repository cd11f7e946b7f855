# The workers of the demonstration; demo.sh replaces the placeholders between at signs. The image has no shell, so each
# command is a container, and they run in order. Repeating a command changes nothing, so a worker may be restarted.
apiVersion: batch/v1
kind: Job
metadata:
  name: "@ROUND@"
spec:
  completionMode: Indexed
  completions: @WORKERS@
  # demo.sh raises this when it deletes the leader.
  parallelism: @AT_FIRST@
  backoffLimit: 8
  template:
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      volumes:
        - name: pairs
          configMap: {name: "@ROUND@"}
      initContainers:
        # All workers run the same command: the first one starts the round, and it is ready once all have published.
        - name: start
          image: &image "@IMAGE@"
          command: &command [silhouettectl]
          args: [round, start, "@ROUND@", --workers, "@WORKERS@", --retention, 1h]
          env: &env
            - {name: SILHOUETTECTL_ENDPOINTS, value: "demo.silhouette-demo.svc:7601"}
            - {name: SILHOUETTECTL_TIMEOUT, value: 2m}
          securityContext: &security
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: &resources
            requests: {cpu: 10m, memory: 128Mi}
            limits: {memory: 256Mi}
        # The Job gives each pod an index.
        - name: publish
          image: *image
          command: *command
          args: [round, publish, "@ROUND@", --worker, worker-$(JOB_COMPLETION_INDEX), --from, /pairs/worker-$(JOB_COMPLETION_INDEX).tsv]
          env: *env
          volumeMounts: &mounts [{name: pairs, mountPath: /pairs, readOnly: true}]
          securityContext: *security
          resources: *resources
        - name: wait
          image: *image
          command: *command
          args: [round, wait, "@ROUND@"]
          env: *env
          securityContext: *security
          resources: *resources
      containers:
        # By private queries: no member learns which vertices are asked for. A pod's log mixes messages with the answers, and
        # a slow lookup would print one without --quiet.
        - name: look-up
          image: *image
          command: *command
          args: [--quiet, round, get, "@ROUND@", --mode, pir, --from, /pairs/look-up-$(JOB_COMPLETION_INDEX).tsv]
          env: *env
          volumeMounts: *mounts
          securityContext: *security
          resources: *resources
