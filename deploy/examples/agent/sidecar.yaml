# An application with the agent beside it. The application checks keys at http://127.0.0.1:7606, and the agent queries the mirrors
# of ../public-list.yaml, in the same namespace. Put in your application's container, and then:
#
#   kubectl create configmap blocklist --from-literal publicKey=THE_KEY
#   kubectl apply -f sidecar.yaml
#   kubectl logs deployment/app -c agent
#
# For the list of another provider, put its URL into --endpoints, and leave out --cacert and the volume.
# docs/guides/agent.md continues from here.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  selector:
    matchLabels:
      app: app
  template:
    metadata:
      labels:
        app: app
    spec:
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: agent
          # This makes it a sidecar, which starts before the application and stops after it.
          restartPolicy: Always
          image: silhouette:0.11.0
          command: [silhouettectl]
          args:
            - agent
            - blocklist
            - --public-key=$(PUBLIC_KEY)
            - --endpoints=demo-mirror:7601
            - --cacert=/trust/ca.crt
            # The kubelet and Prometheus call the pod's address. This port does not check keys. With IPv6, use [::]:7607.
            - --listen-probes=0.0.0.0:7607
          env:
            - name: PUBLIC_KEY
              valueFrom:
                configMapKeyRef:
                  name: blocklist
                  key: publicKey
          ports:
            - name: agent-probes
              containerPort: 7607
          # The application starts once the agent listens, even while the list's servers are down.
          startupProbe:
            httpGet: {path: /livez, port: agent-probes}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: agent-probes}
          # The pod gets no traffic while the list cannot answer. Remove this if the application can work without verdicts.
          readinessProbe:
            httpGet: {path: /readyz, port: agent-probes}
            periodSeconds: 5
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
            limits:
              # With --copy, add three times the size of the download.
              memory: 512Mi
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: trust
              mountPath: /trust
      containers:
        - name: app
          image: your-application
          env:
            # With http_proxy set, the application would otherwise send its keys to that proxy. Add your own exceptions.
            - {name: no_proxy, value: "127.0.0.1,localhost"}
            - {name: NO_PROXY, value: "127.0.0.1,localhost"}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
      volumes:
        - name: trust
          configMap:
            name: demo-trust
