# Eight workers that publish the files 0.tsv to 7.tsv of the ConfigMap `parts` in the round graphs/levels-1.
#
# three-nodes.yaml and production.yaml admit them, if the cluster and this Job are in the namespace `graphs`. "Run a round with
# a Job" in docs/operating/kubernetes.md has the commands.
#
# Without TLS, leave out the volume credentials and the variables that use it.
apiVersion: batch/v1
kind: Job
metadata:
  name: publish
spec:
  completions: 8
  parallelism: 8
  completionMode: Indexed
  template:
    metadata:
      labels:
        app: worker
    spec:
      restartPolicy: OnFailure
      serviceAccountName: worker
      containers:
        - name: worker
          image: silhouette:0.11.0
          command: [silhouettectl]
          # Each index publishes its own file. A restarted pod publishes the same again, which changes nothing.
          args: [round, publish, graphs/levels-1, --worker, w$(JOB_COMPLETION_INDEX), --from, /parts/$(JOB_COMPLETION_INDEX).tsv]
          env:
            - name: SILHOUETTECTL_ENDPOINTS
              value: demo.graphs.svc:7601
            - name: SILHOUETTECTL_CACERT
              value: /credentials/ca.crt
            - name: SILHOUETTECTL_TOKEN_FILE
              value: /credentials/token
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: parts
              mountPath: /parts
            - name: credentials
              mountPath: /credentials
      volumes:
        - name: credentials
          projected:
            sources:
              - serviceAccountToken:
                  audience: silhouette.dev/graphs/demo
                  path: token
              - configMap:
                  name: demo-trust
        - name: parts
          configMap:
            name: parts
